/**
 * Reads one topic as a member of a Kafka consumer group. Kafka keeps one offset for each partition, so the source commits
 * only up to the oldest message that is not done. After each rebalance it begins again at the committed offsets.
 */
import type { Consumer, Message, MessagesStream, Producer } from '@platformatic/kafka';
import { causeOf, type KafkaLibrary, loadKafka } from '../../brokers/kafka/library.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { pause } from '../limits.ts';
import { clientOptionsOf, letterOf, messageOf } from './kafka-records.ts';
import { EXTERNAL_LIMITS, type ExternalOptions, type Fetched, type OpenSource, type Source } from './port.ts';

type Place = Parameters<OpenSource>[0];
type Stream = MessagesStream<Buffer, Buffer, Buffer, Buffer>;
type Open = { readonly record: Message; isDone: boolean };

class KafkaSource implements Source {
  /** One fetch brings long runs of one partition, and the other partitions' handlers need work meanwhile. */
  readonly aheadPerHandler = 32;
  readonly #library: KafkaLibrary;
  readonly #place: Place;
  readonly #options: ExternalOptions;
  readonly #consumer: Consumer;
  readonly #timer: NodeJS.Timeout;
  #letters: Producer | null = null;
  #stream: Stream | null = null;
  /** The fetched messages of each partition since the last rebalance, oldest first. A rebalance replaces the map. */
  #open = new Map<number, Open[]>();
  #isRebalanced = false;
  #committing: Promise<void> | null = null;
  #failure: unknown = null;
  #wake: () => void = () => undefined;

  constructor(library: KafkaLibrary, place: Place, options: ExternalOptions) {
    this.#library = library;
    this.#place = place;
    this.#options = options;
    const { kafkaSessionMs: sessionTimeout, kafkaCommitMs } = EXTERNAL_LIMITS;
    const group = {
      groupId: place.consumerGroup,
      sessionTimeout,
      rebalanceTimeout: sessionTimeout,
      heartbeatInterval: 1_000,
    };
    // A join is answered only when all members have joined, or have timed out.
    const patience = {
      timeout: 2 * sessionTimeout,
      requestTimeout: 2 * sessionTimeout,
      retries: 2,
      retryDelay: 300,
    };
    this.#consumer = new library.Consumer({
      ...clientOptionsOf(place.cluster, options),
      ...group,
      ...patience,
      autocommit: false,
      maxWaitTime: 500,
      maxBytes: 4 * EXTERNAL_LIMITS.kafkaBatchBytes,
    });
    this.#consumer.on('error', (error) => this.#fail(error));
    this.#consumer.on('consumer:group:join', () => {
      if (this.#stream === null) return;
      [this.#open, this.#isRebalanced] = [new Map(), true];
      this.#wake();
    });
    this.#timer = setInterval(() => void this.#commit(), kafkaCommitMs);
  }

  async subscribe(): Promise<void> {
    const former = this.#stream;
    this.#isRebalanced = false;
    const stream = await this.#consumer.consume({
      topics: [this.#place.topic],
      mode: 'committed',
      fallbackMode: 'earliest',
    });
    this.#stream = stream;
    stream
      .on('readable', () => this.#wake())
      .on('error', (error) => this.#stream === stream && this.#fail(error));
    // Only now, or the consumer would forget the topic, and rebalance again.
    former?.destroy();
  }

  async fetch(count: number): Promise<Fetched[]> {
    for (;;) {
      if (this.#failure !== null) throw new Error(causeOf(this.#failure));
      if (this.#isRebalanced) {
        await this.subscribe();
        continue;
      }
      const fetched: Fetched[] = [];
      for (let record: Message | null = null; fetched.length < count; record = null) {
        record = this.#stream?.read() ?? null;
        if (record === null) break;
        fetched.push(...this.#take(record));
      }
      if (fetched.length > 0) return fetched;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  held(): readonly number[] {
    return this.#consumer.assignments?.flatMap(({ partitions }) => partitions) ?? [];
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#fail(new Error('the consumer is closed'));
    const leaving = (async () => {
      await this.#committing;
      await this.#commit();
      this.#open = new Map();
      await Promise.allSettled([this.#consumer.close(true), this.#letters?.close()]);
    })();
    const left = new AbortController();
    await Promise.race([leaving, pause(EXTERNAL_LIMITS.requestTimeoutMs, left.signal)]);
    left.abort();
    this.#open = new Map();
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
    this.#wake();
  }

  #take(record: Message): Fetched[] {
    const [all, message] = [this.#open, messageOf(record)];
    const open: Open = { record, isDone: message === null };
    const { partition: queue, offset } = record;
    if (!all.has(queue)) all.set(queue, []);
    all.get(queue)?.push(open);
    if (message === null) return [];
    const acknowledge = (): void => {
      open.isDone = true;
    };
    const putAside = async (reason: string, attempts: number): Promise<void> => {
      const { cluster, consumerGroup } = this.#place;
      this.#letters ??= new this.#library.Producer(clientOptionsOf(cluster, this.#options));
      await this.#letters.send({
        messages: [letterOf(consumerGroup, record, { id: message.id, reason, attempts })],
        acks: this.#library.ProduceAcks.ALL,
      });
      acknowledge();
    };
    return [
      {
        message,
        queue,
        entryId: String(offset),
        earlierAttempts: 0,
        lane: String(queue),
        isLost: () => all !== this.#open,
        acknowledge,
        putAside,
      },
    ];
  }

  /** Commits the messages that are done at the head of each partition. One that fails is repeated by the next. */
  #commit(): Promise<void> {
    const heads = [...this.#open.values()].flatMap((open) => {
      const undone = open.findIndex(({ isDone }) => !isDone);
      const count = undone < 0 ? open.length : undone;
      const last = open[count - 1]?.record;
      return last === undefined
        ? []
        : {
            open,
            count,
            offset: {
              topic: last.topic,
              partition: last.partition,
              offset: last.offset + 1n,
              leaderEpoch: -1,
            },
          };
    });
    if (heads.length === 0 || this.#committing !== null) return Promise.resolve();
    this.#committing = this.#consumer
      .commit({ offsets: heads.map(({ offset }) => offset) })
      .then(
        () => heads.map(({ open, count }) => open.splice(0, count)),
        () => undefined,
      )
      .then(() => {
        this.#committing = null;
      });
    return this.#committing;
  }
}

export async function openKafkaSource(place: Place, options: ExternalOptions): ReturnType<OpenSource> {
  const library = await loadKafka();
  if (!library.ok) return library;
  let source: KafkaSource | undefined;
  try {
    source = new KafkaSource(library.value, place, options);
    await source.subscribe();
    return accepted(source);
  } catch (error) {
    await source?.close();
    return refused('brokerUnreachable', `Kafka cluster ${place.cluster.name}: ${causeOf(error)}`);
  }
}
