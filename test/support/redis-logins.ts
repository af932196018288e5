/** Logins at a real server, each on a connection of its own. */
import type { RedisServer } from './redis-server.ts';

/** Those of the passwords that the server takes for this user. */
export async function acceptedPasswords(
  server: RedisServer,
  user: string,
  passwords: readonly string[],
): Promise<string[]> {
  const accepted: string[] = [];
  for (const password of passwords) {
    const client = server.client({ enableReadyCheck: false, protocol: 2 });
    try {
      await client.call('AUTH', user, password);
      accepted.push(password);
    } catch (error) {
      if (!String(error).includes('WRONGPASS')) throw error;
    } finally {
      client.disconnect();
    }
  }
  return accepted;
}

/** One command of an operator at the server itself. */
export async function callAs(
  server: RedisServer,
  login: { readonly username: string; readonly password: string },
  line: string,
): Promise<unknown> {
  const client = server.client({ ...login, enableReadyCheck: false });
  const [name = '', ...words] = line.split(' ');
  return client.call(name, ...words).finally(() => client.disconnect());
}
