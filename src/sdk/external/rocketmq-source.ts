/**
 * Reads one topic through RocketMQ's gRPC proxy. The broker hides a fetched message for a while, and gives it out again
 * unless it is acknowledged. So the source keeps extending that time for the messages that it holds.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import type { MessageQueue, MessageView, SimpleConsumer } from 'rocketmq-client-nodejs';
import { DECOMPRESSION_LIMITS } from '../../core/primitives/decompression-limits.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { tagExpression } from '../../core/primitives/tags.ts';
import { type MessagePosition, POSITION } from '../consuming/positions.ts';
import { requirePackage } from '../optional-packages.ts';
import { EXTERNAL_LIMITS, type ExternalOptions, type Fetched, type OpenSource, type Source } from './port.ts';
import { decompressedMessageOf, withoutDecompression } from './rocketmq-bodies.ts';
import {
  clientOptionsOf,
  loadRocketmq,
  type RocketmqLibrary,
  type Started,
  startClient,
} from './rocketmq-client.ts';

type Place = Parameters<OpenSource>[0];
type Utilities = typeof import('rocketmq-client-nodejs/dist/util/index.js');
type Messages = typeof import('rocketmq-client-nodejs/proto/apache/rocketmq/v2/service_pb.js');

/** Each extension replaces a message's receipt, so the requests about one message take turns. */
type Held = { readonly view: MessageView; turn: Promise<unknown>; extendedMs: number };

const { invisibleMs, pollMs, popBatch } = EXTERNAL_LIMITS;
const GIVE_BACK_MS = 100;
const FAILED_POLL_PAUSE_MS = 1_000;
/** The permissions READ and READ_WRITE of RocketMQ's gRPC protocol. */
const READABLE: readonly number[] = [2, 4];
const ignore = (): void => undefined;

/**
 * The proxy says only in the receipt where a message is from. Its fifth field is 0 unless that is a retry topic, and the
 * next three are the broker set, the queue and the offset.
 */
function positionOf({ receiptHandle = '' }: MessageView): MessagePosition | undefined {
  const [, group, queue, offset] = /^(?:\S+ ){4}0 (\S+) (\d+) (\d+)(?: |$)/.exec(receiptHandle) ?? [];
  return group === undefined ? undefined : { group, queue: Number(queue), offset: Number(offset) };
}

class RocketmqSource implements Source {
  readonly aheadPerHandler = 2;
  readonly mostHeld = EXTERNAL_LIMITS.poppedMessages;
  readonly #library: RocketmqLibrary;
  readonly #place: Place;
  readonly #started: Started<SimpleConsumer>;
  readonly #held = new Set<Held>();
  readonly #requests = new Set<Promise<unknown>>();
  readonly #limited = pLimit(EXTERNAL_LIMITS.receiptRequests);
  readonly #timer = setInterval(() => this.#extend(), invisibleMs / 10);
  /** The long poll at each broker set, by its name. */
  readonly #polls = new Map<string, Promise<void>>();
  /** The error of each set whose last poll has failed. */
  readonly #failures = new Map<string, unknown>();
  /** The sets whose last poll has brought as many messages as it asked for. */
  readonly #backlogged = new Set<string>();
  readonly #arrived: Held[] = [];
  #onPollEnded = ignore;
  #isClosed = false;
  /** When the proxy last answered a request about a message, or none was under way. */
  #answeredMs = 0;

  constructor(library: RocketmqLibrary, place: Place, started: Started<SimpleConsumer>) {
    this.#library = library;
    this.#place = place;
    this.#started = started;
  }

  /**
   * The client's own `receive` polls one broker set after the other, so an idle set would hold up a busy one for a whole
   * long poll. This keeps one poll at each set, through methods that the client declares as protected. It fails only if
   * all sets do.
   */
  async fetch(count: number): Promise<Fetched[]> {
    // The broker hides a fetched message only for its invisible time, and then delivers it again. So wait while many
    // acknowledgements are pending, or further ones would queue behind them and reach the broker too late.
    if (this.#requests.size > this.mostHeld) await Promise.all(this.#requests);
    const { messageQueues } = await this.#started.client['getRouteData'](this.#place.topic);
    const sets = messageQueues.filter(
      ({ queueId, permission }) => queueId === 0 && READABLE.includes(permission),
    );
    if (sets.length === 0) throw new Error('The proxy knows no readable queue of the topic.');
    if (this.#arrived.length === 0 && !this.#isClosed) {
      for (const queue of sets) this.#poll(queue, Math.min(count, popBatch));
      await new Promise<void>((resolve) => {
        this.#onPollEnded = resolve;
      });
    }
    if (this.#arrived.length === 0 && sets.every(({ broker }) => this.#failures.has(broker.name)))
      throw this.#failures.get(sets[0]?.broker.name ?? '');
    return this.#takeArrived();
  }

  /** An ordered queue gives out nothing more until its fetched messages are acknowledged, so waiting is of no use. */
  hasBacklog(): boolean {
    return !this.#place.isOrdered && [...this.#backlogged].some((name) => !this.#failures.has(name));
  }

  /** The messages beyond the limit stay compressed until the next fetch. */
  #takeArrived(): Fetched[] {
    const taken: Fetched[] = [];
    for (let bytes = 0; bytes < DECOMPRESSION_LIMITS.fetchedBytes; ) {
      const held = this.#arrived.shift();
      if (held === undefined) break;
      const fetched = this.#fetchedOf(held);
      bytes += fetched.message.body.length;
      taken.push(fetched);
    }
    return taken;
  }

  #poll(queue: MessageQueue, count: number): void {
    const { name } = queue.broker;
    if (this.#polls.has(name)) return;
    const { client } = this.#started;
    const poll = async (): Promise<void> => {
      if (this.#failures.has(name)) await sleep(FAILED_POLL_PAUSE_MS);
      const request = client['wrapReceiveMessageRequest'](
        count,
        queue,
        new this.#library.FilterExpression(tagExpression(this.#place.tags)),
        invisibleMs,
        pollMs,
      );
      const views = await client['receiveMessage'](request, queue, pollMs);
      this.#failures.delete(name);
      if (views.length >= count) this.#backlogged.add(name);
      else this.#backlogged.delete(name);
      this.#arrived.push(...views.map((view) => this.#hold(view)));
      if (this.#isClosed) this.#giveBack();
    };
    const ended = poll()
      .catch((error: unknown) => void this.#failures.set(name, error))
      .finally(() => {
        this.#polls.delete(name);
        this.#onPollEnded();
      });
    this.#polls.set(name, ended);
  }

  /** A consumer of the proxy holds no queue. The first stands for all, as long as it has messages. */
  held(): readonly number[] {
    return this.#held.size + this.#requests.size > 0 ? [0] : [];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#giveBack();
    await Promise.all(this.#requests);
    // A long poll cannot be cancelled, and what it still brings has to be given back too.
    void Promise.all(this.#polls.values())
      .then(() => Promise.all(this.#requests))
      .then(() => this.#started.stop());
  }

  #inTurn(held: Held, request: (client: SimpleConsumer) => Promise<unknown>): Promise<unknown> {
    if (this.#requests.size === 0) this.#answeredMs = performance.now();
    const done = held.turn.then(() => this.#limited(() => this.#send(request)));
    // A request that fails only makes the message come again.
    const turn = done.catch(ignore).finally(() => this.#requests.delete(turn));
    held.turn = turn;
    this.#requests.add(turn);
    return done;
  }

  async #send(request: (client: SimpleConsumer) => Promise<unknown>): Promise<void> {
    // At a silent proxy, `close` would otherwise wait for the timeout of each request in the line.
    const silentMs = performance.now() - this.#answeredMs;
    if (silentMs >= (this.#isClosed ? EXTERNAL_LIMITS.requestTimeoutMs : invisibleMs))
      throw new Error('The proxy does not answer.');
    await request(this.#started.client);
    this.#answeredMs = performance.now();
  }

  #hideFor(held: Held, durationMs: number): void {
    // No second extension joins the line while this one waits in it.
    held.extendedMs = Number.POSITIVE_INFINITY;
    void this.#inTurn(held, (client) => client.changeInvisibleDuration(held.view, durationMs))
      .catch(ignore)
      .then(() => {
        held.extendedMs = performance.now();
      });
  }

  #extend(): void {
    for (const held of this.#held)
      if (performance.now() - held.extendedMs > invisibleMs / 3) this.#hideFor(held, invisibleMs);
  }

  #giveBack(): void {
    for (const held of this.#held) this.#hideFor(held, GIVE_BACK_MS);
    this.#held.clear();
  }

  #hold(view: MessageView): Held {
    const held: Held = { view, turn: Promise.resolve(), extendedMs: performance.now() };
    this.#held.add(held);
    return held;
  }

  #fetchedOf(held: Held): Fetched {
    const { view } = held;
    const content = decompressedMessageOf(view);
    return {
      ...content,
      ...(this.#place.onPassed && { message: { ...content.message, [POSITION]: positionOf(view) } }),
      queue: 0,
      entryId: String(view.offset ?? ''),
      lane: view.messageGroup || content.message.id,
      earlierAttempts: Math.max(0, (view.deliveryAttempt ?? 1) - 1),
      isLost: () => !this.#held.has(held),
      acknowledge: () => {
        if (this.#held.delete(held)) this.#inTurn(held, (client) => client.ack(view)).catch(ignore);
      },
      putAside: async (_reason, attempts) => {
        await this.#inTurn(held, (client) => this.#forward(client, view, attempts));
        this.#held.delete(held);
      },
    };
  }

  /** The client offers this request only to its own push consumer. */
  async #forward(client: SimpleConsumer, view: MessageView, attempts: number): Promise<void> {
    const { StatusChecker } = this.#library;
    const { createResource } = requirePackage<Utilities>('rocketmq-client-nodejs/dist/util/index.js');
    const messages = requirePackage<Messages>(
      'rocketmq-client-nodejs/proto/apache/rocketmq/v2/service_pb.js',
    );
    const request = new messages.ForwardMessageToDeadLetterQueueRequest()
      .setGroup(createResource(this.#place.consumerGroup))
      .setTopic(createResource(view.topic))
      .setReceiptHandle(view.receiptHandle)
      .setMessageId(view.messageId)
      .setDeliveryAttempt(attempts)
      .setMaxDeliveryAttempts(attempts);
    const answer = await client
      .getRpcClientManager()
      .forwardMessageToDeadLetterQueue(view.endpoints, request, EXTERNAL_LIMITS.requestTimeoutMs);
    StatusChecker.check(answer.getStatus()?.toObject());
  }
}

export async function openRocketmqSource(place: Place, options: ExternalOptions): ReturnType<OpenSource> {
  const library = await loadRocketmq();
  if (!library.ok) return library;
  const reading = {
    consumerGroup: place.consumerGroup,
    subscriptions: new Map([[place.topic, tagExpression(place.tags)]]),
    awaitDuration: pollMs,
    maxRetryAttempts: 1,
  };
  const started = await startClient(place, (address) =>
    withoutDecompression(
      new library.value.SimpleConsumer({ ...clientOptionsOf(address, options), ...reading }),
    ),
  );
  return started.ok ? accepted(new RocketmqSource(library.value, place, started.value)) : started;
}
