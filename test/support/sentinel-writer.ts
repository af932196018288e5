/** An unmodified client of Redis Sentinel that keeps writing. */
import { Redis, type RedisOptions } from 'ioredis';
import { ANSWER_TIMEOUT_MS } from './eventually.ts';
import type { Tier } from './tier.ts';

export type SentinelWriter = {
  /** Members of the set `written` whose write `waitCount` slaves have confirmed. */
  readonly acknowledged: string[];
  /** Those that a master has taken, with or without its slaves. */
  readonly written: string[];
  stop(): Promise<void>;
};

/** One write after the other, at the master that the nodes' Sentinel listeners name. */
export function startSentinelWriter(
  name: string,
  { nodes }: Tier,
  options: Pick<RedisOptions, 'sentinelPassword' | 'sentinelTLS'> = {},
  waitCount = 1,
): SentinelWriter {
  const client = new Redis({
    ...options,
    name,
    sentinels: nodes.map(({ httpUrl, sentinelPort: port }) => ({ host: new URL(httpUrl).hostname, port })),
    maxRetriesPerRequest: null,
    retryStrategy: () => 50,
    sentinelRetryStrategy: () => 50,
    reconnectOnError: (error) => /^READONLY|^NOREPLICAS/.test(error.message),
    commandTimeout: ANSWER_TIMEOUT_MS,
  });
  client.on('error', () => undefined);
  const acknowledged: string[] = [];
  const written: string[] = [];
  let goesOn = true;
  const loop = (async () => {
    for (let number = 0; goesOn; number += 1) {
      const member = `write-${number}`;
      // As one, so that no WAIT is answered for a write that another master took.
      const replies = await client
        .pipeline()
        .sadd('written', member)
        .wait(waitCount, 500 / waitCount)
        .exec()
        .catch(() => null);
      const [added, waited] = replies ?? [];
      if (added?.[0] === null) written.push(member);
      if (added?.[0] === null && waited?.[0] === null && Number(waited?.[1]) >= waitCount)
        acknowledged.push(member);
      await new Promise((turn) => setTimeout(turn, 10));
    }
  })();
  return {
    acknowledged,
    written,
    stop: async () => {
      goesOn = false;
      await loop;
      client.disconnect();
    },
  };
}
