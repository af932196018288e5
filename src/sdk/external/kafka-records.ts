/** A message as a Kafka record: its properties are headers, and so is its id. Other clients read and write such records too. */
import type { Message, MessageToProduce } from '@platformatic/kafka';
import {
  deadLetterTopic,
  ID_HEADER,
  LETTER_HEADERS,
  PROBE_HEADER,
  SDK_CLIENT_ID,
} from '../../brokers/kafka/library.ts';
import type { ReceivedMessage } from '../stream-message.ts';
import { EXTERNAL_LIMITS, type ExternalOptions, type Outgoing, type RouteCluster } from './port.ts';

export const clientOptionsOf = ({ addresses }: RouteCluster, { kafka }: ExternalOptions) => ({
  ...{
    clientId: SDK_CLIENT_ID,
    timeout: EXTERNAL_LIMITS.requestTimeoutMs,
    connectTimeout: EXTERNAL_LIMITS.requestTimeoutMs,
  },
  ...kafka,
  bootstrapBrokers: [...addresses],
});

export function recordOf(
  topic: string,
  { id, key, body, properties }: Omit<Outgoing, 'delayMs'>,
): MessageToProduce {
  // The id comes last, so that a property with its header's name stays a property.
  const entries = [...Object.entries(properties), [ID_HEADER, id]] as const;
  const headers = new Map(entries.map(([name, value]) => [Buffer.from(name), Buffer.from(value)]));
  return { topic, value: body, headers, ...(key !== null && { key: Buffer.from(key) }) };
}

/** Copies the record's own bytes, because the key and the headers of another producer need not be text. */
export function letterOf(
  consumerGroup: string,
  { topic, partition, key, value, headers }: Message,
  { id, reason, attempts }: { readonly id: string; readonly reason: string; readonly attempts: number },
): MessageToProduce {
  const own = [...headers];
  if (String(own.at(-1)?.[0]) === ID_HEADER) own.pop();
  const added = [
    [LETTER_HEADERS.topic, topic],
    [LETTER_HEADERS.queue, String(partition)],
    [LETTER_HEADERS.reason, reason],
    [LETTER_HEADERS.attempts, String(attempts)],
    [ID_HEADER, id],
  ] as const;
  return {
    topic: deadLetterTopic(consumerGroup),
    // The nodes read only this partition, also of an adopted topic that has more.
    partition: 0,
    headers: new Map([
      ...own,
      ...added.map(([name, text]) => [Buffer.from(name), Buffer.from(text)] as const),
    ]),
    ...(key && { key }),
    ...(value && { value }),
  };
}

/** Null for a node's probe. */
export function messageOf({
  topic,
  partition,
  offset,
  key,
  value,
  headers,
  timestamp,
}: Message): ReceivedMessage | null {
  const entries = [...headers].map(([name, text]) => [String(name), String(text ?? '')] as const);
  const [lastName, lastValue = ''] = entries.at(-1) ?? [];
  if (lastName === PROBE_HEADER) return null;
  return {
    id: lastName === ID_HEADER ? lastValue : `${topic}-${partition}-${offset}`,
    key: key?.toString() ?? null,
    body: value ?? Buffer.alloc(0),
    properties: Object.fromEntries(lastName === ID_HEADER ? entries.slice(0, -1) : entries),
    bornWallMs: Number(timestamp),
  };
}
