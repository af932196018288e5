/** Loads RocketMQ's client for its gRPC proxy, which is an optional peer, starts and stops it, and converts messages. */
import { createHash } from 'node:crypto';
import type { MessageOptions, MessageView, Producer, SimpleConsumer } from 'rocketmq-client-nodejs';
import { CLIENT_PACKAGES } from '../../core/primitives/broker-kinds.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { TAG_PROPERTY } from '../../core/primitives/tags.ts';
import {
  isPlainName,
  KEYS_PROPERTY,
  MORE_PREFIX,
  ownFieldsOf,
  RESENT_PROPERTY,
  rocketmqPartsOf,
} from '../../governance/brokers/rocketmq/own-property.ts';
import { pause } from '../limits.ts';
import { requirePackage } from '../optional-packages.ts';
import { describeError } from '../sdk-event.ts';
import type { ReceivedMessage } from '../stream-message.ts';
import {
  EXTERNAL_LIMITS,
  type ExternalMessage,
  type ExternalOptions,
  type ExternalTopicPlace,
} from './port.ts';

export type RocketmqLibrary = typeof import('rocketmq-client-nodejs');
type Client = Producer | SimpleConsumer;

const ignore = (): void => undefined;

export async function loadRocketmq(): Promise<Result<RocketmqLibrary>> {
  try {
    return accepted(requirePackage<RocketmqLibrary>(CLIENT_PACKAGES.rocketmq));
  } catch (error) {
    // The further lines list the modules that have asked for the package.
    const [cause] = describeError(error).split('\n');
    return refused(
      'notRunning',
      `A topic on RocketMQ needs the package ${CLIENT_PACKAGES.rocketmq}. Run: npm install ${CLIENT_PACKAGES.rocketmq} (${cause})`,
    );
  }
}

/** Without a logger, the client writes files into the home directory. */
export const clientOptionsOf = (endpoints: string, { rocketmq }: ExternalOptions) => ({
  namespace: '',
  requestTimeout: EXTERNAL_LIMITS.requestTimeoutMs,
  logger: { info: ignore, warn: ignore, error: ignore },
  ...rocketmq,
  endpoints,
});

/**
 * The client removes all listeners from a telemetry stream that may still fail, which would end the process. It also
 * opens a new stream a second after each failure, even after its shutdown.
 */
function guardStreams(client: Client, isStopped: () => boolean): void {
  const create = client.createTelemetryStream.bind(client);
  let last: ReturnType<typeof create> | undefined;
  client.createTelemetryStream = (endpoints) => {
    if (isStopped() && last !== undefined) return last;
    const stream = create(endpoints).on('error', ignore);
    const removeAll = stream.removeAllListeners.bind(stream);
    stream.removeAllListeners = () => removeAll().on('error', ignore);
    last = stream;
    return stream;
  };
}

export type Started<Of extends Client> = { readonly client: Of; stop(): Promise<void> };

/** Starts a client at the first proxy that answers, and so at the nearest. */
export async function startClient<Of extends Client>(
  { cluster }: ExternalTopicPlace,
  create: (address: string) => Of,
): Promise<Result<Started<Of>>> {
  let failure = '';
  for (const address of cluster.addresses) {
    let isStopped = false;
    const client = create(address);
    guardStreams(client, () => isStopped);
    const stop = async (): Promise<void> => {
      isStopped = true;
      // The shutdown gives up if the proxy does not take its farewell, and would leave the connections open.
      await client.shutdown().catch(() => client.getRpcClientManager().close());
    };
    const over = new AbortController();
    const startup = client.startup().then(() => '', describeError);
    failure = await Promise.race([
      startup,
      pause(3 * EXTERNAL_LIMITS.requestTimeoutMs, over.signal).then(() => 'no answer'),
    ]);
    over.abort();
    if (failure === '') return accepted({ client, stop });
    void stop().then(() => startup.then(stop));
  }
  return refused(
    'brokerUnreachable',
    `No proxy of ${cluster.name} serves the topic. The last one says: ${failure}`,
  );
}

const isPlainKey = (text: string | null): text is string => text !== null && /^[\w.:-]{1,64}$/.test(text);

/**
 * Makes the SDK's id the message's id in RocketMQ, for which the client has no option. The broker's index then finds the message by that
 * id, and its keys hold only the key that was sent.
 */
export function withOwnIds(producer: Producer): Producer {
  const requests = producer.getRpcClientManager();
  const send = requests.sendMessage.bind(requests);
  requests.sendMessage = (endpoints, request, timeoutMs) => {
    for (const message of request.getMessagesList()) {
      const { id = null } = ownFieldsOf(message.getUserPropertiesMap());
      if (isPlainKey(id)) message.getSystemProperties()?.setMessageId(id);
    }
    return send(endpoints, request, timeoutMs);
  };
  return producer;
}

export function rocketmqMessageOf(
  { topic, isOrdered }: ExternalTopicPlace,
  message: ExternalMessage,
): MessageOptions {
  const { key, delayMs } = message;
  return {
    topic,
    ...rocketmqPartsOf(message),
    ...(delayMs > 0 && { delay: delayMs }),
    ...(isOrdered &&
      key !== null && { messageGroup: isPlainKey(key) ? key : createHash('sha1').update(key).digest('hex') }),
  };
}

export function messageOf({
  messageId,
  keys,
  tag,
  messageGroup,
  body,
  properties,
  bornTimestamp,
}: MessageView): ReceivedMessage {
  const own = ownFieldsOf(properties);
  const { id, key = null, isEmpty } = own;
  const more = Object.entries(own).flatMap(([name, value]) =>
    name.startsWith(MORE_PREFIX) ? [[name.slice(1), value] as const] : [],
  );
  // Brokers add properties of their own, so a message of the SDK keeps only those that it can have sent.
  const plain = [...properties].filter(([name]) => id === undefined || isPlainName(name));
  const stockKey = messageGroup || keys[0] || null;
  const hasMoreKeys = id === undefined && keys.some((one) => one !== '' && one !== stockKey);
  return {
    id: id ?? messageId,
    key: id === undefined ? stockKey : key,
    body: isEmpty === undefined ? body : Buffer.alloc(0),
    properties: {
      ...Object.fromEntries([...plain, ...more]),
      ...(tag && { [TAG_PROPERTY]: tag }),
      ...(hasMoreKeys && { [KEYS_PROPERTY]: keys.join(' ') }),
    },
    bornWallMs: bornTimestamp?.getTime() ?? 0,
    ...(properties.has(RESENT_PROPERTY) && { isResent: true }),
  };
}
