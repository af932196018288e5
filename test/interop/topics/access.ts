/** The two ways to a topic, the SDK and the gateway, behind one interface. */
import { z } from 'zod';
import { Consumer, Producer } from '../../../src/sdk/index.ts';
import { post, receive, retriesAt } from '../../support/gateway.ts';
import type { Ground } from './ground.ts';
import { clientOf } from './kafka/reader.ts';

export type Letter = {
  readonly body: Buffer;
  readonly id?: string;
  readonly key?: string;
  readonly tag?: string;
  readonly properties?: Record<string, string>;
  readonly delayMs?: number;
};
export type Got = {
  readonly id: string;
  readonly key: string | null;
  readonly tag: string | null;
  readonly body: Buffer;
  readonly properties: Readonly<Record<string, string>>;
  readonly attempt: number;
};

export type Access = {
  readonly name: 'sdk' | 'gateway' | 'image';
  /** For each letter `acknowledged`, `unknown`, or the code of its refusal. */
  send(topic: string, letters: readonly Letter[]): Promise<string[]>;
  /** How often the producer has sent a message again, on any topic. */
  retries(): Promise<number>;
  /** Reads as the consumer group that has the topic's name. Returns what stops that. */
  consume(topic: string, handler: (got: Got) => void, tags?: readonly string[]): () => Promise<unknown>;
  close(): Promise<void>;
};

const outcomesSchema = z.array(z.object({ kind: z.string(), code: z.string().optional() }));
const wordsOf = (outcomes: unknown): string[] =>
  outcomesSchema.parse(outcomes).map(({ kind, code }) => code ?? kind);

export function sdkAccess(ground: Ground, cluster = 'default'): Access {
  const client = { ...clientOf(ground), cluster };
  let retries = 0;
  const producer = new Producer({
    ...client,
    sendTimeoutMs: 30_000,
    onEvent: ({ type }) => {
      if (type === 'sendRetried') retries += 1;
    },
  });
  return {
    name: 'sdk',
    retries: async () => retries,
    send: async (topic, letters) => wordsOf(await producer.sendBatch(topic, letters)),
    consume: (topic, handler, tags) => {
      const consumer = new Consumer({
        ...client,
        topic,
        consumerGroup: topic,
        handler,
        ...(tags && { tags }),
      });
      consumer.start();
      return () => consumer.close();
    },
    close: () => producer.close(),
  };
}

export function gatewayAccess(url: string, token: string): Access {
  return {
    name: 'gateway',
    retries: () => retriesAt(url),
    send: async (topic, letters) => {
      const messages = letters.map(({ body, ...rest }) => ({ ...rest, bodyBase64: body.toString('base64') }));
      return wordsOf(
        (await post(`${url}/v1/topics/${topic}/messages`, token, { messages })).json['outcomes'],
      );
    },
    consume: (topic, handler, tags) => {
      const group = `${url}/v1/topics/${topic}/consumer-groups/${topic}`;
      let isStopped = false;
      const loop = async (): Promise<void> => {
        while (!isStopped)
          for (const { receipt, body, bodyBase64 = '', ...rest } of await receive(group, token, {
            max: 16,
            waitMs: 1_000,
            ...(tags && { tags }),
          })) {
            const answer = await Promise.resolve()
              .then(() =>
                handler({
                  ...rest,
                  body: body === undefined ? Buffer.from(bodyBase64, 'base64') : Buffer.from(body),
                }),
              )
              .then(
                () => 'acknowledge',
                () => 'give-back',
              );
            await post(`${group}/${answer}`, token, { receipts: [receipt] });
          }
      };
      const looping = loop();
      return () => {
        isStopped = true;
        return looping;
      };
    },
    close: async () => undefined,
  };
}
