/**
 * One pollux process after the other on one machine: the production loop, driven as the runtime drives it, on a
 * simulated disk, clock and network. The process may stand still, before a step or between a step and its effects,
 * and may end at any moment; the disk and the clock stay, unless the disk is lost.
 */
import type { ClientReply, ClientRequest } from '../../../src/core/leader/requests.ts';
import type { NodeStatus } from '../../../src/core/node/node-api.ts';
import { NodeLoop } from '../../../src/core/node/node-loop.ts';
import type { DriverPort, NodeEffect, NodeInput, PeerMessage } from '../../../src/core/node/ports.ts';
import { must, unreachable } from '../../../src/core/primitives/assert.ts';
import type { NodeName, SiteName } from '../../../src/core/primitives/identifiers.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import { type SeededRandom, seededRandom } from '../../../src/core/primitives/seeded-random.ts';
import type { BrokerGroupKind } from '../../../src/core/state/state.ts';
import { HttpBrokers } from '../../../src/heartbeat/http-brokers.ts';
import { hasNeverTakenPart } from '../../../src/main/join-gate.ts';
import { createStallDetector, STALL_LIMITS } from '../../../src/platform/clock.ts';
import { DiskWriter } from './disk-writer.ts';
import type { NodeEnvironment } from './environment.ts';
import { NodeClock } from './node-clock.ts';
import { nodeOptions } from './node-options.ts';
import { NodeTimers } from './node-timers.ts';
import type { Standing } from './places.ts';
import { type Load, Process } from './process.ts';
import { SimulatedDisk, withOwnBytes } from './simulated-disk.ts';
import { type Directory, directoryOf, TakingPart } from './taking-part.ts';
import { Violation } from './violation.ts';
import { votersAtStart } from './voters.ts';
import type { World } from './world.ts';

/** Null when the process ended, or never took the request. */
export type OnReply = (reply: ClientReply | null) => void;

type Life = {
  readonly loop: NodeLoop;
  readonly process: Process;
  readonly takingPart: TakingPart;
  readonly drivers: ReadonlyMap<BrokerGroupKind, DriverPort>;
  readonly waiting: Map<number, { readonly request: ClientRequest; readonly onReply: OnReply }>;
  nextRequestId: number;
  /** A batch was handed over and has not been reported back yet. */
  awaitsDisk: boolean;
};

/** How long the machine's supervisor waits before it starts a process that ended by itself. */
const RESTART_MS = { shortest: 20, longest: 400 } as const;

/** Longest that the rest of a turn of the event loop takes. */
const LONGEST_TURN_MS = 0.5;
/** So long that commands, elections and a leader's snapshot fall into the making of a snapshot. */
const LONGEST_SLICE_MS = 10;
const LONGEST_STAGING_MS = 50;

export class SimulatedNode {
  readonly name: NodeName;
  readonly site: SiteName;
  readonly clock: NodeClock;
  readonly writer: DiskWriter;
  directory: Directory;
  /** Counts from its next start on. */
  sharedSettings: Readonly<Record<string, string>> = {};
  readonly #world: World;
  readonly #standing: Standing;
  /** Whom its configuration names. */
  #configured: readonly Standing[];
  readonly #random: SeededRandom;
  /** False for a spare machine, until it is given an empty disk. */
  #isInstalled: boolean;
  #life: Life | null = null;
  #lastIndexBeforeCopy = 0;
  #status: NodeStatus | null = null;

  constructor(world: World, standing: Standing) {
    const { node, site } = standing;
    this.name = node;
    this.site = site;
    this.#world = world;
    this.#standing = standing;
    this.#configured = world.founders;
    this.#isInstalled = world.founders.includes(standing);
    this.directory = directoryOf(node, 0, false);
    this.#random = world.streams(`node ${node}`);
    this.clock = new NodeClock(() => world.nowMs);
    this.writer = new DiskWriter(world, this, world.streams(`disk ${node}`));
  }

  get disk(): SimulatedDisk {
    return this.writer.disk;
  }

  get isRunning(): boolean {
    return this.#life !== null;
  }

  get isPaused(): boolean {
    return this.#life?.process.isPaused === true;
  }

  /** Whether the loop waits for a batch to be on disk, so that other inputs may have to wait for their turn. */
  get awaitsDisk(): boolean {
    if (this.#life === null) return false;
    // A batch with a leader's snapshot goes to the disk only when that snapshot has been read.
    return this.#life.awaitsDisk || this.status().snapshotIndex > this.loop().state().appliedIndex;
  }

  /** Its disk was never lost, or it is a full member again, as it finds itself. */
  get isWhole(): boolean {
    if (this.directory.number === 0) return true;
    return this.#life !== null && this.loop().state().joined.get(this.name) === this.directory.id;
  }

  /** What it says in a handshake: the index that admitted it, 0 as a founder, and null before it takes part. */
  get admittedIndex(): number | null {
    return this.#awaitsAdmission ? null : (this.directory.admission?.index ?? 0);
  }

  get #awaitsAdmission(): boolean {
    return this.directory.number > 0 && this.directory.admission === undefined;
  }

  /** It came back with an older copy of its disk, and has not caught up with what it had before. */
  get lacksWhatItAcknowledged(): boolean {
    return this.disk.lastIndex < this.#lastIndexBeforeCopy;
  }

  /** Of the process that runs. */
  loop(): NodeLoop {
    return must(this.#life, `${this.name} runs`).loop;
  }

  /** As of the last step. */
  status(): NodeStatus {
    return must(this.#status, `${this.name} runs`);
  }

  get leads(): boolean {
    return this.#life !== null && this.status().role === 'leader';
  }

  start(): void {
    if (this.#life !== null || !this.#isInstalled) return;
    if (this.writer.cannotRead) {
      this.#world.note(`${this.name} cannot read its disk`);
      this.#startLater();
      return;
    }
    const restored = withOwnBytes(this.disk.read());
    const { admission } = this.directory;
    const voters = votersAtStart(restored, { self: this.name, nodes: this.#configured }, admission);
    if (voters === null) {
      this.#world.note(`${this.name} refuses its configuration`);
      this.#startLater();
      return;
    }
    const options = nodeOptions(this.#standing, voters, this.#world.options, admission);
    this.clock.restart(this.#random.next() * 1_000_000);
    const now = this.clock.now();
    const random = seededRandom(this.#random.integer(0, 2 ** 31));
    const process = new Process(this.#world, this.#random);
    const loop = this.#guarded(
      () => new NodeLoop({ ...options, sharedSettings: this.sharedSettings }, restored, random, now),
    );
    const timers = new NodeTimers(this.#world, this.clock, process);
    const takingPart = new TakingPart(this.#world, this, timers);
    const drivers: ReadonlyMap<BrokerGroupKind, DriverPort> =
      this.#world.options.drivers?.(this.#environment(process, loop)) ?? new Map();
    const ends = { waiting: new Map(), nextRequestId: 1, awaitsDisk: false };
    const life: Life = { loop, process, takingPart, drivers, ...ends };
    this.#life = life;
    this.#status = loop.status(now);
    this.#world.judge.started(this);
    for (const driver of drivers.values())
      driver.onObservation((observation) => this.#inputOf(life, { kind: 'observed', observation }));
    this.#startTimers(life, timers);
    if (this.#awaitsAdmission && hasNeverTakenPart(restored))
      takingPart.wait(this.#random.integer(1, 2 ** 40));
    if (this.#world.options.areNodesMarked === true) takingPart.keepMark();
  }

  /** The process ends, and the next one reads another configuration. */
  restartWith(configured: readonly Standing[]): void {
    if (this.#configured === configured) return;
    this.#configured = configured;
    this.crash(0);
    this.start();
  }

  /**
   * The process is gone, and so is everything that it had written. Whoever replaces the disk corrects the configuration:
   * an empty disk does not know better.
   */
  loseDisk(isReplacement: boolean): void {
    this.crash(0);
    this.#configured = this.#world.founders;
    this.#isInstalled = true;
    const former = this.writer.replaceDisk(new SimulatedDisk());
    this.directory = directoryOf(this.name, this.directory.number + 1, isReplacement);
    this.#world.note(`${this.name} has lost its disk`);
    for (const oracle of this.#world.judge.oracles) oracle.lostDisk?.(this, former);
  }

  /** The process is gone, and the machine is set up as the only node of a new tier. */
  refound(disk: SimulatedDisk): void {
    this.crash(0);
    this.#configured = [this.#standing];
    this.#isInstalled = true;
    this.writer.replaceDisk(disk);
    this.directory = directoryOf(this.name, 0, false);
  }

  /** The process is gone, and the disk is an older copy of itself. */
  goBackTo(copy: SimulatedDisk): void {
    this.crash(0);
    const former = this.writer.replaceDisk(copy);
    this.#lastIndexBeforeCopy = Math.max(this.#lastIndexBeforeCopy, former.lastIndex);
    this.#world.note(`${this.name} goes back from ${former.lastIndex} to ${copy.lastIndex}`);
    for (const oracle of this.#world.judge.oracles) oracle.wentBack?.(this, former);
  }

  /** The process is gone; of the batches on their way to the disk the first `keptBatches` got there. */
  crash(keptBatches: number): void {
    const life = this.#life;
    if (life === null) return;
    this.writer.crash(keptBatches);
    life.process.end();
    this.#life = null;
    this.#world.count('crashes');
    for (const oracle of this.#world.judge.oracles) oracle.crashed?.(this);
    for (const { onReply } of life.waiting.values()) this.#world.at(0, () => onReply(null));
  }

  /** The process ended by itself, because its disk did not keep a promise. Its supervisor starts it again. */
  fatal(why: string): void {
    this.#life?.process.arrive('disk', () => {
      this.#world.note(`${this.name} ends: ${why}`);
      this.#world.count('fatalDisks');
      this.crash(0);
      this.#startLater();
    });
  }

  pause(forMs: number, afterStep: boolean): void {
    this.#life?.process.pause(forMs, afterStep);
  }

  /** Processor time becomes scarce, or with null free again. A load must not be combined with a pause. */
  setLoad(load: Load | null): void {
    const life = this.#life;
    life?.process.setLoad(load, () => this.#step(life, { kind: 'settle' }));
  }

  /** The machine stands still, and does not count the time. */
  suspend(forMs: number): void {
    this.clock.suspend(forMs);
    this.pause(forMs, false);
  }

  /** Everything works again for this node. */
  heal(): void {
    this.writer.heal();
    this.clock.wake();
    this.restartWith(this.#world.founders);
    if (this.#life === null) this.start();
    else this.#life.process.heal();
  }

  /** `source` is where it comes from: what comes from one place arrives in order. */
  input(source: string, input: NodeInput): void {
    const life = this.#life;
    if (life !== null) life.process.arrive(source, () => this.#step(life, input));
  }

  /** The batch is on disk; the process is told, if it is still the one that asked. */
  persisted(persistId: number): void {
    this.input('disk', { kind: 'persisted', persistId });
  }

  receive(from: NodeName, message: PeerMessage): void {
    this.input(from, { kind: 'peer', from, message });
  }

  /** False when nobody takes the request here: the process does not run. */
  request(request: ClientRequest, onReply: OnReply): boolean {
    const life = this.#life;
    if (life === null) return false;
    if (life.takingPart.waits) {
      this.#world.at(0, () => onReply(refused('noLeader', 'This node does not take part yet.')));
      return true;
    }
    const requestId = life.nextRequestId;
    life.nextRequestId += 1;
    for (const oracle of this.#world.judge.oracles) oracle.asked?.(this, request);
    life.waiting.set(requestId, { request, onReply });
    this.input(`client ${requestId}`, { kind: 'request', requestId, request });
    return true;
  }

  /** Requests of this process that have not been answered. */
  get unanswered(): number {
    return this.#life?.waiting.size ?? 0;
  }

  /** The process ends and says that its disk was lost; the operator does what it says. */
  #refusedStart(): void {
    this.#world.note(`${this.name} may not start with ${this.directory.id}`);
    this.#world.count('refusedStarts');
    this.crash(0);
    this.directory.isReplacement = true;
    this.#startLater();
  }

  #startLater(): void {
    const { shortest, longest } = RESTART_MS;
    this.#world.at(shortest + this.#random.next() * (longest - shortest), () => this.start());
  }

  #startTimers(life: Life, timers: NodeTimers): void {
    const detect = createStallDetector(STALL_LIMITS);
    detect(this.clock.now());
    timers.setInterval(() => {
      const stalledMs = detect(this.clock.now());
      if (stalledMs === 0) return;
      this.#world.count('stallsNoticed');
      this.#step(life, { kind: 'stalled', stalledMs });
    }, STALL_LIMITS.intervalMs);
    const { tickIntervalMs } = this.#world.options;
    // Processes do not start in step with each other.
    timers.setTimeout(() => {
      this.#step(life, { kind: 'tick' });
      timers.setInterval(() => this.#step(life, { kind: 'tick' }), tickIntervalMs);
    }, this.#random.next() * tickIntervalMs);
  }

  #environment(process: Process, loop: NodeLoop): NodeEnvironment {
    const { network } = this.#world;
    return {
      node: this.name,
      site: this.site,
      clock: this.clock,
      timers: new NodeTimers(this.#world, this.clock, process),
      random: seededRandom(this.#random.integer(0, 2 ** 31)),
      state: () => loop.state(),
      reaches: (site) => network.carries(this.name, site),
      isReachedFrom: (site) => network.carries(site, this.name),
      arrive: (run, connection = 'servers') => process.arrive(connection, run),
    };
  }

  #inputOf(life: Life, input: NodeInput): void {
    if (this.#life === life) this.input('drivers', input);
  }

  /** One input to completion, then its effects. A broken invariant of the loop is the worst of violations. */
  #step(life: Life, input: NodeInput): void {
    if (this.#life !== life) return;
    if (life.takingPart.waits) {
      const verdict = input.kind === 'peer' ? life.takingPart.verdictIn(input.message) : null;
      if (verdict === 'refused') this.#refusedStart();
      if (verdict !== 'admitted') return;
      // A real node builds a new loop that knows of the admission.
      this.crash(0);
      this.start();
      return;
    }
    const now = this.clock.now();
    if (input.kind === 'peer') {
      for (const oracle of this.#world.judge.oracles) oracle.received?.(this, input.from, input.message);
    }
    const effects = this.#guarded(() => life.loop.step(input, now));
    this.#status = life.loop.status(now);
    this.directory.tierId ??= life.loop.state().tierId;
    if (input.kind === 'persisted') life.awaitsDisk = false;
    if (effects.some(({ kind }) => kind === 'persist')) life.awaitsDisk = true;
    this.#world.stepped(this, input, effects.length);
    if (effects.length > 0) life.process.performAfterStep(effects, (effect) => this.#perform(life, effect));
  }

  #guarded<Value>(run: () => Value): Value {
    try {
      return run();
    } catch (error) {
      if (error instanceof Violation) throw error;
      throw new Violation('invariants of the loop hold', `${this.name}: ${String(error)}`, error);
    }
  }

  #perform(life: Life, effect: NodeEffect): void {
    switch (effect.kind) {
      case 'persist':
        this.writer.write(effect.persistId, effect.batch);
        return;
      case 'send':
        this.#world.send(this, effect.to, effect.message);
        return;
      case 'reply': {
        const waiting = life.waiting.get(effect.requestId);
        life.waiting.delete(effect.requestId);
        if (waiting === undefined) throw new Violation('every request is answered once', `${this.name}`);
        for (const oracle of this.#world.judge.oracles) oracle.replied?.(this, waiting.request, effect.reply);
        waiting.onReply(effect.reply);
        return;
      }
      case 'publish':
        for (const oracle of this.#world.judge.oracles) oracle.published?.(this, effect.event);
        return;
      case 'log':
        this.#world.note(`${this.name} logs ${effect.event}`);
        return;
      case 'watchMore':
        life.drivers.get('redis')?.watchMore?.(effect.targets);
        return;
      case 'watch':
        for (const [kind, driver] of life.drivers)
          driver.watch(effect.targets.filter((target) => target.kind === kind));
        return;
      case 'pace':
        if (effect.paces.some(({ steady }) => steady?.master != null)) this.#world.count('steady');
        for (const driver of life.drivers.values()) driver.pace?.(effect.paces);
        return;
      case 'lostSites':
        if (effect.sites.length > 0) this.#world.count('sitesLost');
        life.drivers.get('redis')?.loseSites?.(effect.sites);
        return;
      case 'probe':
        this.#probe(life, effect);
        return;
      case 'probeEarly':
        life.drivers.get('redis')?.probeEarly?.(effect.ref);
        return;
      case 'steer':
        this.#control(life, effect);
        return;
      case 'settle':
        this.#stepWithin(life, LONGEST_TURN_MS, effect);
        return;
      case 'snapshotSlice':
        this.#stepWithin(life, LONGEST_SLICE_MS, effect);
        return;
      case 'stageSnapshot':
        this.#world.count('snapshotsStaged');
        this.#stepWithin(life, LONGEST_STAGING_MS, { kind: 'snapshotStaged', index: effect.index });
        return;
      case 'freeSnapshot':
        // As in a real node, whoever reads these bytes from now on reads nothing of the snapshot.
        effect.snapshot.data.fill(0);
        return;
      case 'heartbeat':
        this.#heartbeat(life, effect);
        return;
      case 'askBroker':
        return;
      default:
        unreachable(effect);
    }
  }

  #stepWithin(life: Life, longestMs: number, input: NodeInput): void {
    this.#world.at(this.#random.next() * longestMs, () =>
      life.process.arrive('turn', () => this.#step(life, input)),
    );
  }

  #heartbeat(life: Life, { heartbeatId, heartbeat }: Extract<NodeEffect, { kind: 'heartbeat' }>): void {
    const driver = life.drivers.get('http');
    if (!(driver instanceof HttpBrokers)) return;
    if (heartbeatId === null) driver.note(heartbeat);
    else
      driver.hold(heartbeat).then(
        (orders) => this.#inputOf(life, { kind: 'heartbeatAnswered', heartbeatId, orders }),
        (error: unknown) => this.#world.fail(error),
      );
  }

  #probe(life: Life, { broker, probeId, target, timeoutMs }: Extract<NodeEffect, { kind: 'probe' }>): void {
    const driver = life.drivers.get(broker);
    if (driver === undefined) {
      const { group, replica } = target;
      const observation = {
        ref: { group, replica },
        fresh: true,
        outcome: { kind: 'silent', waitedMs: 0 },
      } as const;
      this.#world.at(0, () => this.#inputOf(life, { kind: 'freshlyProbed', probeId, observation }));
      return;
    }
    driver.probeFresh(target, timeoutMs).then(
      (observation) => this.#inputOf(life, { kind: 'freshlyProbed', probeId, observation }),
      (error: unknown) => this.#world.fail(error),
    );
  }

  #control(life: Life, { broker, request }: Extract<NodeEffect, { kind: 'steer' }>): void {
    const driver = life.drivers.get(broker);
    if (driver === undefined) {
      const { steerId, term, target } = request;
      const outcome = { kind: 'failed', reason: 'refused', detail: `no driver for ${broker}` } as const;
      const result = { steerId, term, ref: { group: target.group, replica: target.replica }, outcome };
      this.#world.at(0, () => this.#inputOf(life, { kind: 'steered', result }));
      return;
    }
    driver.control(request).then(
      (result) => this.#inputOf(life, { kind: 'steered', result }),
      (error: unknown) => this.#world.fail(error),
    );
  }
}
