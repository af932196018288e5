/** A mock at the loopback port of a server that the test has stopped. It notes the logins that it is sent. */
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { openConnection } from '../../src/redis/connections.ts';
import { WAIT_LIMIT_MS } from '../support/eventually.ts';

export type Login = { readonly username: string; readonly password: string };
export type StandIn = { readonly logins: readonly Login[]; close(): Promise<void> };

const refuse = (socket: Socket, request: string): void => {
  socket.write(
    /AUTH/i.test(request)
      ? '-WRONGPASS invalid username-password pair\r\n'
      : '-NOAUTH Authentication required.\r\n',
  );
};

export async function standIn(port: number, answer = refuse): Promise<StandIn> {
  const logins: Login[] = [];
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => undefined).on('close', () => sockets.delete(socket));
    socket.on('data', (chunk) => {
      const request = chunk.toString();
      for (const [, username = '', password = ''] of request.matchAll(
        /AUTH\r\n\$\d+\r\n(.*)\r\n\$\d+\r\n(.*)\r\n/gi,
      ))
        logins.push({ username, password });
      answer(socket, request);
    });
  });
  await once(server.listen(port, '127.0.0.1').unref(), 'listening');
  const close = async (): Promise<void> => {
    for (const socket of sockets) socket.destroy();
    await new Promise((closed) => server.close(closed));
  };
  return { logins, close };
}

/** The users among `logins` that one of these servers lets in. */
export async function usersLetIn(logins: readonly Login[], addresses: readonly string[]): Promise<string[]> {
  const users = new Set<string>();
  for (const credentials of new Map(logins.map((login) => [JSON.stringify(login), login])).values()) {
    for (const address of addresses) {
      const opened = await openConnection({ address, credentials, tls: null, timeoutMs: WAIT_LIMIT_MS });
      if (!opened.ok) continue;
      opened.value.close();
      users.add(credentials.username);
    }
  }
  return [...users].sort();
}
