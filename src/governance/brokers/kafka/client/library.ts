/** Loads the Kafka library, which is an optional peer, and replaces those of its decoders that are faulty. */
import type { API, Reader } from '@platformatic/kafka';
import { CLIENT_PACKAGES } from '../../../../core/primitives/broker-kinds.ts';
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import { importKafka } from './library-source.ts';

export type KafkaLibrary = typeof import('@platformatic/kafka');

let loaded: KafkaLibrary | undefined;

export async function loadKafka(): Promise<Result<KafkaLibrary>> {
  try {
    const library = loaded ?? (await importKafka());
    loaded = library;
    return accepted(library);
  } catch (error) {
    return refused(
      'notRunning',
      `A topic on Kafka needs the package ${CLIENT_PACKAGES.kafka}. Run: npm install ${CLIENT_PACKAGES.kafka}@1 (${causeOf(error)})`,
    );
  }
}

function readAssignment(reader: Reader): Map<string, number[]> {
  const partitions = reader.readMap((topic): [string, number[]] => {
    topic.readUUID();
    return [topic.readString(), topic.readArray((one) => one.readInt32(), true, false)];
  });
  reader.readTaggedFields();
  return partitions;
}

const readMember = (reader: Reader) => ({
  memberId: reader.readString(),
  instanceId: reader.readNullableString(),
  rackId: reader.readNullableString(),
  memberEpoch: reader.readInt32(),
  clientId: reader.readString(),
  clientHost: reader.readString(),
  topics: reader.readArray((one) => one.readString(), true, false),
  topicPattern: reader.readNullableString(),
  assignment: readAssignment(reader),
  targetAssignment: readAssignment(reader),
});

const readGroup = (reader: Reader) => ({
  errorCode: reader.readInt16(),
  errorMessage: reader.readNullableString(),
  groupId: reader.readString(),
  groupState: reader.readString(),
  groupEpoch: reader.readInt32(),
  assignmentEpoch: reader.readInt32(),
  assignor: reader.readString(),
  members: reader.readArray(readMember),
  authorizedOperations: reader.readInt32(),
});

/**
 * The `ConsumerGroupDescribe` request with a corrected decoder. Version 1.35.0 of the library decodes a member's list
 * of topics as one string, and so misreads the rest of the answer.
 */
export const consumerGroupDescribe = ({
  createAPI,
  consumerGroupDescribeV0: { api, createRequest },
  INT32_SIZE,
}: KafkaLibrary) => ({
  api: createAPI<[groups: string[], withOperations: boolean], ReturnType<typeof readGroup>[]>(
    api.key,
    api.version,
    createRequest,
    (_correlationId, _key, _version, reader) => reader.skip(INT32_SIZE).readArray(readGroup),
  ),
});

const readFetchedPartition = (reader: Reader) => ({
  partitionIndex: reader.readInt32(),
  errorCode: reader.readInt16(),
  highWatermark: reader.readInt64(),
  lastStableOffset: reader.readInt64(),
  logStartOffset: reader.readInt64(),
  aborted: reader.readArray((one) => ({ producerId: one.readInt64(), firstOffset: one.readInt64() })),
  preferredReadReplica: reader.readInt32(),
  batches: reader.readBytes(),
});
export type FetchedPartition = ReturnType<typeof readFetchedPartition>;

const readFetched = (reader: Reader) => ({
  throttleTimeMs: reader.readInt32(),
  errorCode: reader.readInt16(),
  sessionId: reader.readInt32(),
  responses: reader.readArray((one) => ({
    topicId: one.readUUID(),
    partitions: one.readArray(readFetchedPartition),
  })),
});

type FetchApi = API<Parameters<KafkaLibrary['fetchV13']['createRequest']>, ReturnType<typeof readFetched>>;

/** The `Fetch` request with a decoder that leaves the batches as bytes. The library would decompress them without a limit. */
export const fetchBatches = ({
  createAPI,
  fetchV13: { api, createRequest },
}: KafkaLibrary): { api: FetchApi } => ({
  api: createAPI(api.key, api.version, createRequest, (_correlationId, _key, _version, reader) =>
    readFetched(reader),
  ),
});

/**
 * Joins the messages of an error and of its causes. The library wraps the real cause, such as a refused login or
 * certificate, in several other errors.
 */
export function causeOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error instanceof AggregateError) return causeOf(error.errors.at(-1));
  if ('serverErrorMessage' in error && error.serverErrorMessage) return String(error.serverErrorMessage);
  return error.cause === undefined ? error.message : `${error.message} ${causeOf(error.cause)}`;
}

/** Whether a broker has refused the SASL login, or its mechanism. */
export function isLoginRefusal(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if (error instanceof AggregateError) return error.errors.some(isLoginRefusal);
  const id = 'apiId' in error ? error.apiId : null;
  return (
    id === 'SASL_AUTHENTICATION_FAILED' || id === 'UNSUPPORTED_SASL_MECHANISM' || isLoginRefusal(error.cause)
  );
}
