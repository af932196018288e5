/** Asks Linux whether the other host has acknowledged all bytes of a connection. Node has no call for that. */
import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';

/**
 * Matches both ports, the state "established", the unacknowledged bytes, seven other columns, and the retransmission
 * timeout.
 */
const ROW = /:(\w{4}) \w+:(\w{4}) 01 (\w+):\w+(?: +\S+){7} (\d+)/g;

/** For each pair of a local and a remote port, whether all its connections have delivered every byte. */
type Table = ReadonlyMap<string, boolean>;

function parseTable(text: string): Table {
  const table = new Map<string, boolean>();
  for (const [, local, remote, bytes, timeout] of text.matchAll(ROW)) {
    const ports = `${local} ${remote}`;
    // A real kernel never has a timeout of 0. A sandbox that fills the table with zeros proves nothing.
    table.set(ports, table.get(ports) !== false && bytes === '00000000' && timeout !== '0');
  }
  return table;
}

/** Concurrent callers share one reading of the kernel's table, which has a megabyte with a thousand groups. */
const readings = new Map<string, Promise<Table>>();

function readTable(path: string): Promise<Table> {
  const reading =
    readings.get(path) ??
    readFile(path, 'latin1')
      .catch(() => '')
      .then(parseTable)
      .finally(() => readings.delete(path));
  readings.set(path, reading);
  return reading;
}

const hexPort = (port: number): string => port.toString(16).toUpperCase().padStart(4, '0');

/**
 * True if the remote host has acknowledged every byte sent on the socket. False if it has not, or if the system has
 * no `/proc/self/net/tcp`.
 */
export async function isDelivered({ localPort, remotePort, remoteFamily }: Socket): Promise<boolean> {
  if (localPort === undefined || remotePort === undefined) return false;
  const table = await readTable(`/proc/self/net/${remoteFamily === 'IPv6' ? 'tcp6' : 'tcp'}`);
  return table.get(`${hexPort(localPort)} ${hexPort(remotePort)}`) === true;
}
