/** Decompresses the bodies that RocketMQ's proxy delivers, within a limit. RocketMQ's own client has no limit. */
import { unzipSync } from 'node:zlib';
import type { MessageView, SimpleConsumer } from 'rocketmq-client-nodejs';
import { DECOMPRESSION_LIMITS } from '../../core/primitives/decompression-limits.ts';
import { describeError } from '../sdk-event.ts';
import type { Fetched } from './port.ts';
import { messageOf } from './rocketmq-client.ts';

/** The body encodings of RocketMQ's gRPC protocol. The proxy calls every compressed body `gzip`. */
const ENCODINGS = { identity: 1, gzip: 2 } as const;
/** No producer can set a property of this name, because brokers separate names from values with its first character. */
const COMPRESSED_MARK = '\u0001compressed';

/** Makes the client pass compressed bodies on as they are, with a mark for {@link decompressedMessageOf}. */
export function withoutDecompression(consumer: SimpleConsumer): SimpleConsumer {
  const requests = consumer.getRpcClientManager();
  const receive = requests.receiveMessage.bind(requests);
  requests.receiveMessage = async (...request) => {
    const responses = await receive(...request);
    for (const message of responses.flatMap((response) => response.getMessage() ?? [])) {
      const system = message.getSystemProperties();
      if (system?.getBodyEncoding() !== ENCODINGS.gzip) continue;
      system.setBodyEncoding(ENCODINGS.identity);
      message.getUserPropertiesMap().set(COMPRESSED_MARK, 'true');
    }
    return responses;
  };
  return consumer;
}

export function decompressedMessageOf(view: MessageView): Pick<Fetched, 'message' | 'whyUnreadable'> {
  const isCompressed = view.properties.delete(COMPRESSED_MARK);
  const message = messageOf(view);
  if (!isCompressed) return { message };
  const { rocketmqBodyBytes: maxOutputLength } = DECOMPRESSION_LIMITS;
  try {
    // `unzipSync` reads gzip, and also the zlib format of Java's producers.
    return { message: { ...message, body: unzipSync(view.body, { maxOutputLength }) } };
  } catch (error) {
    const whyUnreadable = `The SDK decompresses only gzip and zlib, up to ${maxOutputLength / 1024 ** 2} MiB, and cannot read this body: ${describeError(error)}`;
    return { message, whyUnreadable };
  }
}
