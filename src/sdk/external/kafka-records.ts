/** A message as a Kafka record: its properties are headers, and so is its id. Other clients read and write such records too. */
import type { Message, MessageToProduce } from '@platformatic/kafka';
import type { ReceivedMessage } from '../stream-message.ts';
import { EXTERNAL_LIMITS, type ExternalOptions, type Outgoing, type RouteCluster } from './port.ts';

const ID_HEADER = 'pollux-id';
/** Marks the empty record with which a node finds out whether a partition still takes writes. */
const PROBE_HEADER = 'pollux-probe';

export const clientOptionsOf = ({ addresses }: RouteCluster, { kafka }: ExternalOptions) => ({
  ...{
    clientId: 'pollux-sdk',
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
