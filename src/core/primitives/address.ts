/** Splits a `host:port` that a listener has validated. An IPv6 host loses its brackets. */
export function splitAddress(address: string): { readonly host: string; readonly port: string } {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon).replace(/^\[(.*)\]$/, '$1'), port: address.slice(colon + 1) };
}

/** Whether the host of a `host:port` is a name, and not an IP address. */
export const isHostName = (address: string): boolean => !/^[\d.]+$|:/.test(splitAddress(address).host);

/** The "bad ports" of the Fetch standard. They belong to other protocols, and `fetch` never connects to them. */
const BLOCKED_PORTS: ReadonlySet<number> = new Set([
  1, 7, 9, 11, 13, 15, 17, 19, 20, 21, 22, 23, 25, 37, 42, 43, 53, 69, 77, 79, 87, 95, 101, 102, 103, 104,
  109, 110, 111, 113, 115, 117, 119, 123, 135, 137, 139, 143, 161, 179, 389, 427, 465, 512, 513, 514, 515,
  526, 530, 531, 532, 540, 548, 554, 556, 563, 587, 601, 636, 989, 990, 993, 995, 1719, 1720, 1723, 2049,
  3659, 4045, 4190, 5060, 5061, 6000, 6566, 6665, 6666, 6667, 6668, 6669, 6679, 6697, 10080,
]);

export const isBlockedPort = (port: number): boolean => BLOCKED_PORTS.has(port);

export const blockedPortMessage = (port: number): string =>
  `browsers and Node's fetch cannot connect to port ${port}, which the Fetch standard blocks; give the node another one, such as 7400`;
