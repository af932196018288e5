/** A bare connection to a loopback port of the test's own, for clients that misbehave. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { TestContext } from 'node:test';

export type RawClient = { readonly socket: Socket; heard(): string };

/** `from` is another loopback address, which the listener takes for another host. The test's end closes it. */
export async function rawClient(t: TestContext, port: number, from = '127.0.0.1'): Promise<RawClient> {
  const socket = connect({ host: '127.0.0.1', port, localAddress: from });
  let heard = '';
  socket.on('data', (piece: Buffer) => {
    heard += piece.toString('latin1');
  });
  socket.on('error', () => undefined);
  t.after(() => socket.destroy());
  await once(socket, 'connect');
  return { socket, heard: () => heard };
}

/** One after the other, so that none waits in the listener's backlog. Each sends `bytes`. */
export async function rawClients(
  t: TestContext,
  count: number,
  {
    port,
    from,
    bytes = '',
  }: { readonly port: number; readonly from?: string; readonly bytes?: string | Buffer },
): Promise<RawClient[]> {
  const clients: RawClient[] = [];
  while (clients.length < count) {
    const client = await rawClient(t, port, from);
    client.socket.write(bytes);
    clients.push(client);
  }
  return clients;
}

export const stillOpen = (clients: readonly RawClient[]): number =>
  clients.filter(({ socket }) => !socket.destroyed).length;
