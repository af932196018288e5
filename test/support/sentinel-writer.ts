/** An unmodified client of Redis Sentinel that keeps writing. */
import { Redis, type RedisOptions } from 'ioredis';
import { ANSWER_TIMEOUT_MS } from './eventually.ts';
import type { Tier } from './tier.ts';

export type SentinelWriter = {
  /** Members of the set `written` whose write a slave has confirmed. */
  readonly acknowledged: string[];
  stop(): Promise<void>;
};

/** One write after the other, at the master that the nodes' Sentinel listeners name. */
export function startSentinelWriter(
  name: string,
  { nodes }: Tier,
  options: Pick<RedisOptions, 'sentinelPassword' | 'sentinelTLS'> = {},
): SentinelWriter {
  const client = new Redis({
    ...{ ...options, name },
    sentinels: nodes.map(({ httpUrl, sentinelPort: port }) => ({ host: new URL(httpUrl).hostname, port })),
    maxRetriesPerRequest: null,
    retryStrategy: () => 50,
    sentinelRetryStrategy: () => 50,
    reconnectOnError: (error) => /^READONLY|^NOREPLICAS/.test(error.message),
    commandTimeout: ANSWER_TIMEOUT_MS,
  });
  client.on('error', () => undefined);
  const acknowledged: string[] = [];
  let goesOn = true;
  const loop = (async () => {
    for (let number = 0; goesOn; number += 1) {
      const member = `write-${number}`;
      // As one, so that no WAIT is answered for a write that another master took.
      const replies = await client
        .pipeline()
        .sadd('written', member)
        .wait(1, 500)
        .exec()
        .catch(() => null);
      const [added, waited] = replies ?? [];
      if (added?.[0] === null && waited?.[0] === null && Number(waited?.[1]) >= 1) acknowledged.push(member);
      await new Promise((turn) => setTimeout(turn, 10));
    }
  })();
  return {
    acknowledged,
    stop: async () => {
      goesOn = false;
      await loop;
      client.disconnect();
    },
  };
}
