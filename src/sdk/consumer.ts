/** The public consumer: it checks the options, and runs a member of `consuming/` on real clocks and sockets. */
import { accepted, type Refusal, type Result, refused } from '../core/primitives/refusal.ts';
import { forSingleMessages, type Handling } from './consuming/batches.ts';
import {
  DEMAND,
  type Demand,
  type Handler,
  type MemberSettings,
  NO_DEAD_LETTERS,
} from './consuming/delivery.ts';
import { GroupMember } from './consuming/group-member.ts';
import { type LoopDelivery, MessageLoop } from './consuming/message-loop.ts';
import { type ConsumerInit, checkOptions } from './consuming/options.ts';
import { ON_PASSED, type OnPassed } from './consuming/positions.ts';
import { kindsWithoutClient } from './external/installed-clients.ts';
import { openKafkaSource } from './external/kafka/source.ts';
import { openRocketmqSource } from './external/rocketmq-source.ts';
import { systemStandbys } from './lease-standby.ts';
import { RouteClient } from './route-client.ts';
import { type SdkListener, shielded } from './sdk-event.ts';
import { onAbort } from './signals.ts';
import { systemLinks, systemTier, systemTime } from './system-ports.ts';
import { tracedBatchHandler, tracedHandler } from './tracing/handler-span.ts';
import { untraced } from './tracing/open-telemetry.ts';

const SOURCES = { kafka: openKafkaSource, rocketmq: openRocketmqSource } as const;

const errorOf = ({ message, ...details }: Refusal): Error => Object.assign(new Error(message), details);

/**
 * Reads topics as one member of a consumer group. pollux assigns the queues to the members, by IDC. Every message is
 * handled at least once; drop repeated ones by `message.id`.
 */
export class Consumer<Value = unknown> {
  readonly #options: ConsumerInit;
  readonly #onEvent: SdkListener;
  readonly #routes: RouteClient;
  #leaveSignal: () => void = () => undefined;
  #member: GroupMember | null = null;
  #loop: MessageLoop | null = null;
  #isClosed = false;

  /** Reads nothing before `start` or a `for await` loop. Throws InvariantError when `nodes` is empty or too long. */
  constructor(options: ConsumerInit<Value>) {
    this.#routes = new RouteClient(options);
    // The member hands the output of the schema to the handler, whatever its type is.
    this.#options = options as ConsumerInit;
    this.#onEvent = shielded(typeof options.onEvent === 'function' ? options.onEvent : undefined);
  }

  /**
   * Starts calling the handler, until `close`. A wrong option is refused with invalidRequest, both in the result and as
   * a `problem` event.
   */
  start(): Result<null> {
    const started = this.#startHandler();
    if (!started.ok)
      this.#onEvent({ type: 'problem', code: started.refusal.code, detail: started.refusal.message });
    return started;
  }

  /**
   * Yields one message at a time, until the consumer is closed. Leaving the loop closes it. A wrong option is thrown as
   * an error with the `code` invalidRequest.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<LoopDelivery<Value>, void, undefined> {
    if ((this.#options.handler ?? this.#options.batchHandler) != null || this.#loop !== null)
      throw errorOf({
        code: 'invalidRequest',
        message: 'A consumer has either a handler or one `for await` loop.',
      });
    const loop = new MessageLoop();
    const started = this.#start({ ...this.#handlingBy(loop.handler), maxInFlight: 1, isLoop: true });
    if (!started.ok) throw errorOf(started.refusal);
    if (this.#member === null) return;
    this.#loop = loop;
    yield* loop.messages(() => this.close()) as AsyncGenerator<LoopDelivery<Value>, void, undefined>;
  }

  /** Stops reading, waits at most `timeoutMs` (default 5 s) for running handlers, and releases the queues. */
  async close(timeoutMs?: number): Promise<void> {
    this.#isClosed = true;
    const member = this.#member;
    if (member === null) return;
    this.#leaveSignal();
    this.#loop?.end();
    // If this method is the listener of a process signal, `timeoutMs` is the signal's name.
    const waitMs = Number(timeoutMs ?? Number.NaN) >= 0 ? Number(timeoutMs) : undefined;
    await untraced(() => member.close(waitMs));
  }

  /** Closes the consumer at the end of `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #startHandler(): Result<null> {
    const { handler, batchHandler, consumerGroup } = this.#options;
    if (handler != null) return this.#start(this.#handlingBy(handler));
    if (batchHandler != null)
      return this.#start({ batchHandler: tracedBatchHandler(batchHandler, consumerGroup) });
    return refused(
      'invalidRequest',
      '`start` needs the option `handler` or `batchHandler`. Or read with `for await`, without `start`.',
      { field: 'handler', expected: 'a function' },
    );
  }

  #handlingBy(handler: Handler): Handling {
    return forSingleMessages(tracedHandler(handler, this.#options.consumerGroup));
  }

  #start(reading: Pick<MemberSettings, 'batchHandler' | 'maxInFlight' | 'isLoop'>): Result<null> {
    const options = this.#options;
    const { idc, cluster } = this.#routes;
    if (!idc.ok) return idc;
    const checked = checkOptions(options);
    if (!checked.ok) return checked;
    if (this.#member !== null || this.#isClosed || options.signal?.aborted) return accepted(null);
    const demand: Demand | undefined = Reflect.get(options, DEMAND);
    const onPassed: OnPassed | undefined = Reflect.get(options, ON_PASSED);
    const settings = {
      ...checked.value,
      ...reading,
      retriesForEver: Reflect.get(options, NO_DEAD_LETTERS) === true,
      onPassed,
      demand,
      cluster,
      idc: idc.value,
      onEvent: this.#onEvent,
    };
    const member = new GroupMember(settings, {
      time: systemTime(),
      tier: systemTier(options, this.#routes),
      openLink: systemLinks(options),
      openStandby: systemStandbys(options),
      openSource: (place, reader) => SOURCES[place.cluster.kind](place, options, reader),
      lacksPackages: kindsWithoutClient(),
    });
    this.#member = member;
    if (options.signal != null) this.#leaveSignal = onAbort(options.signal, () => void this.close());
    untraced(() => member.start());
    return accepted(null);
  }
}
