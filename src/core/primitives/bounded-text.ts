/** Limits the length of the texts that clients, hosts and brokers choose, and that a node keeps. */

/**
 * Returns a copy that shares no memory with its source. In V8 a substring keeps the whole string alive, so a short name
 * that was cut out of a large answer would otherwise retain that answer.
 */
export const detached = (text: string): string => String(JSON.parse(JSON.stringify(text)));

/** Leaves out the middle of a text that is too long, because an alert's message ends with the command that helps. */
export function abridged(text: string, length: number): string {
  if (text.length <= length) return text;
  const half = Math.floor((length - 1) / 2);
  // A cut must not leave half of a surrogate pair.
  return detached(`${text.slice(0, half)}…${text.slice(-half)}`.replace(/\p{Surrogate}/gu, ''));
}

/**
 * A 64-bit hash in hexadecimal, from two lanes that are mixed as in MurmurHash. With the 32 bits of `nameHash`, two of a
 * host's 6,000 resources would collide once in 250 hosts.
 */
function longHash(name: string): string {
  let high = 0x9e37_79b9;
  let low = 0x811c_9dc5;
  for (let at = 0; at < name.length; at += 1) {
    low = Math.imul(low ^ name.charCodeAt(at), 0x85eb_ca6b);
    low ^= low >>> 13;
    high = Math.imul(high ^ low, 0xc2b2_ae35);
    high ^= high >>> 16;
  }
  return [high, low].map((lane) => (lane >>> 0).toString(16).padStart(8, '0')).join('');
}

/**
 * Like {@link abridged}, for a name that serves as a key or a label. A name that is too long ends with a hash of the
 * whole name, so that two names which differ only in the middle stay different. The hash is not cryptographic, so an
 * abridged name must never decide about access.
 */
export function abridgedName(name: string, length: number): string {
  if (name.length <= length) return name;
  const suffix = `~${longHash(name)}`;
  return abridged(name, length - suffix.length) + suffix;
}
