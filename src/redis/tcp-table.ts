/** Asks Linux whether the other host has acknowledged all bytes of a connection. Node has no call for that. */
import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';

/** Concurrent callers share one read of the kernel's table. */
const readings = new Map<string, Promise<string>>();

function readTable(path: string): Promise<string> {
  const reading =
    readings.get(path) ??
    readFile(path, 'latin1')
      .catch(() => '')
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
  // The pattern matches both ports, the state "established", the unacknowledged bytes, seven other columns, and the
  // retransmission timeout.
  const row = `:${hexPort(localPort)} \\w+:${hexPort(remotePort)} 01 (\\w+):\\w+(?: +\\S+){7} (\\d+)`;
  const rows = [...table.matchAll(new RegExp(row, 'g'))];
  // A real kernel never has a timeout of 0. A sandbox that fills the table with zeros proves nothing.
  return rows.length > 0 && rows.every(([, bytes, timeout]) => bytes === '00000000' && timeout !== '0');
}
