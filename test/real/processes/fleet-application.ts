/**
 * An application with one unmodified ioredis client for each master. Each adds numbers to a set and waits for a slave.
 * Arguments: the set's key, the Sentinels as `HOST,HOST`, and then `MASTER=PASSWORD` for each master.
 * It prints `MASTER NUMBER` for each acknowledged write, and `MASTER ended` for a client that has ended for good.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';

const WRITE_EVERY_MS = 250;

const [key = '', hosts = '', ...masters] = process.argv.slice(2);

async function write(name: string, password: string): Promise<never> {
  const sentinels = hosts.split(',').map((host) => ({ host, port: 26_379 }));
  const client = new Redis({ name, password, sentinels, failoverDetector: true, connectTimeout: 2_000 });
  client.on('error', () => undefined).on('end', () => console.log(`${name} ended`));
  for (let number = 0; ; number += 1, await pause(WRITE_EVERY_MS)) {
    // A WAIT that is sent again on a new connection says nothing about the write.
    const { stream } = client;
    const replies = await client
      .pipeline()
      .sadd(key, number)
      .wait(1, 1_000)
      .exec()
      .catch(() => null);
    if (client.stream === stream && replies?.every(([error, count]) => error === null && count === 1))
      console.log(`${name} ${number}`);
  }
}

await Promise.all(masters.map((text) => write(...(text.split('=') as [string, string]))));
