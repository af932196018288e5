/**
 * The stream `/v1/pulse` and the search of groups. A frame is made and encoded once for all readers. Without a reader
 * only the traffic of the IDCs is summed up.
 */
import type { ServerResponse } from 'node:http';
import type { PulseEvent, PulseGroupsAnswer, PulseGroupsQuery } from '../../contract/pulse.ts';
import { sumTraffic } from '../../core/detection/write-rates.ts';
import type { SiteName } from '../../core/primitives/identifiers.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { Steps } from '../../core/primitives/steps.ts';
import { visibleJson } from '../../core/primitives/visible-text.ts';
import { inSlices, LARGE_STEP } from '../../platform/turns.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { StreamReaders } from '../event-streams.ts';
import { GroupBoard } from './board.ts';
import { makeFrame } from './frame.ts';
import { PULSE_LIMITS } from './limits.ts';
import { RecordChanges } from './records.ts';
import { TrafficLog } from './traffic.ts';

type Job = () => Promise<void>;

/**
 * Runs the console's jobs one at a time. Its queues need no limit, because callers add at most one periodic frame, one
 * first frame for new readers, and the admitted searches.
 */
class JobQueue {
  readonly #waiting: Record<'frame' | 'search', Job[]> = { frame: [], search: [] };
  #isRunning = false;

  /** Frames run before searches, because the console treats a missing frame as a dead node. */
  run<Result>(kind: 'frame' | 'search', steps: Steps<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#waiting[kind].push(() => inSlices(steps).then(resolve, reject));
      if (!this.#isRunning) void this.#work();
    });
  }

  async #work(): Promise<void> {
    this.#isRunning = true;
    const next = (): Job | undefined => this.#waiting.frame.shift() ?? this.#waiting.search.shift();
    for (let job = next(); job !== undefined; job = next()) await job();
    this.#isRunning = false;
  }
}

type Reader = { readonly asked: readonly string[]; sent: EncodedFrame | null };

type EncodedFrame = {
  readonly madeMs: number;
  /** The encoded event up to its last field, `asked`, which differs for each reader. */
  readonly head: Buffer;
  /** The rows of the groups that readers have asked for, as JSON, by `cluster/name`. */
  readonly asked: Map<string, readonly string[]>;
};

/** A timer may fire this much early without causing a second tick in the same second. */
const TIMER_SLACK_MS = 100;

const eventText = (event: PulseEvent): string => `event: ${event.type}\ndata: ${visibleJson(event)}\n\n`;

export class Pulse {
  readonly #ports: HttpListenerPorts;
  readonly #readers: StreamReaders<Reader>;
  readonly #board: GroupBoard;
  readonly #traffic = new TrafficLog();
  readonly #jobs = new JobQueue();
  #frame: EncodedFrame | null = null;
  #isGreeting = false;
  #stopBeats: (() => void) | null = null;
  #stopRecords: (() => void) | null = null;

  constructor(ports: HttpListenerPorts) {
    this.#ports = ports;
    this.#board = new GroupBoard(ports);
    const { readers, bytesPerReader } = PULSE_LIMITS;
    this.#readers = new StreamReaders({ of: 'live figures', readers, bytesPerReader }, () => {
      this.#stopRecords?.();
      this.#stopRecords = null;
    });
  }

  start(): void {
    const { timers, clock } = this.#ports;
    const { frameEveryMs } = PULSE_LIMITS;
    // Tick in the middle of a second, so that a slightly early or late timer still yields one point a second.
    const pastMiddleMs = (clock.now().monotonicMs + frameEveryMs / 2 + TIMER_SLACK_MS) % frameEveryMs;
    const delayMs = frameEveryMs + TIMER_SLACK_MS - pastMiddleMs;
    this.#stopBeats = timers.after(delayMs, async () => {
      await this.#run(this.#beat());
      if (this.#stopBeats !== null) this.start();
    });
  }

  close(): void {
    this.#stopBeats?.();
    this.#stopBeats = null;
    this.#readers.close();
  }

  provenRate(idc: SiteName): number | null {
    return this.#traffic.provenRate(idc);
  }

  admit(address: string | undefined): Result<null> {
    return this.#readers.admit(address);
  }

  /** Takes over an admitted response. `asked` names the groups and broker sets that each of its frames must include. */
  add(response: ServerResponse, asked: readonly string[]): void {
    if (!this.#readers.add(response, { asked: [...new Set(asked)], sent: null })) return;
    const { nodeApi, clock, version } = this.#ports;
    const traffic = this.#traffic.history(clock.now().wallMs);
    const start = { tierId: nodeApi.state().tierId, node: nodeApi.status().node, version, traffic };
    this.#readers.send(response, eventText({ type: 'start', ...start }));
    if (this.#stopRecords === null) this.#followRecords(new RecordChanges(nodeApi.state()));
    if (this.#isGreeting) return;
    this.#isGreeting = true;
    void this.#run(this.#greet());
  }

  search(query: PulseGroupsQuery): Promise<PulseGroupsAnswer> {
    return this.#jobs.run('search', this.#board.search(query));
  }

  /** After a bug, the readers are disconnected, so that no console keeps showing old figures as if all were well. */
  async #run(steps: Steps<void>): Promise<void> {
    try {
      await this.#jobs.run('frame', steps);
    } catch (error) {
      this.#ports.onBug(error instanceof Error ? error : new Error(String(error)), {
        method: 'GET',
        url: '/v1/pulse',
      });
      this.#readers.close();
    }
  }

  *#beat(): Steps<void> {
    yield* this.#measure();
    if (this.#readers.size > 0) yield* this.#deliver(yield* this.#encodeFrame());
  }

  /** New readers get the cached frame of this second, so repeated connections cause no extra frames. */
  *#greet(): Steps<void> {
    this.#isGreeting = false;
    const frame = this.#frame;
    const ageMs = this.#ports.clock.now().monotonicMs - (frame?.madeMs ?? -Infinity);
    if (frame !== null && ageMs < PULSE_LIMITS.frameEveryMs) return yield* this.#deliver(frame);
    if (this.#traffic.newest().size === 0) yield* this.#measure();
    yield* this.#deliver(yield* this.#encodeFrame());
  }

  *#measure(): Steps<void> {
    const { nodeApi, clock } = this.#ports;
    const now = clock.now();
    // A rate comes from the master's last samples, so figures that are a few turns of the event loop old are good
    // enough.
    const figures = nodeApi.figures();
    this.#traffic.note(yield* sumTraffic(nodeApi.state(), (group) => figures.bytesPerSecond(group)), now);
  }

  *#encodeFrame(): Steps<EncodedFrame> {
    const shared = yield* makeFrame(this.#ports, this.#board, this.#traffic.newest());
    yield LARGE_STEP;
    const head = Buffer.from(`event: frame\ndata: ${visibleJson(shared).slice(0, -1)},"asked":[`);
    this.#frame = { madeMs: this.#ports.clock.now().monotonicMs, head, asked: new Map() };
    return this.#frame;
  }

  *#deliver(frame: EncodedFrame): Steps<void> {
    for (const [response, reader] of [...this.#readers.entries()]) {
      if (reader.sent === frame) continue;
      reader.sent = frame;
      const rows: string[] = [];
      for (const key of reader.asked) {
        const named = frame.asked.get(key) ?? (yield* this.#board.named(key)).map(visibleJson);
        if (named.length > 0) frame.asked.set(key, named);
        rows.push(...named);
      }
      this.#readers.send(response, frame.head, `${rows.join(',')}]}\n\n`);
      yield LARGE_STEP;
    }
  }

  #followRecords(changes: RecordChanges): void {
    const { nodeApi, timers } = this.#ports;
    this.#stopRecords = timers.after(PULSE_LIMITS.recordsEveryMs, () => {
      this.#followRecords(changes);
      const events = changes.next(nodeApi.state());
      if (events.length > 0) this.#readers.sendAll(Buffer.from(events.map(eventText).join('')));
    });
  }
}
