/**
 * Three production node loops and one set of brokers around them, in virtual time: what listeners would hand in, what the
 * driver would answer, and faults of brokers, lines and nodes. What is committed is read off the nodes' disks and applied
 * once more by an oracle, which also remembers every message that was acknowledged.
 */

import assert from 'node:assert/strict';
import type { ClientReply } from '../../../../src/core/leader/requests.ts';
import type { BrokerAsk, RocketmqProbeAnswer } from '../../../../src/core/leader/rocketmq-port.ts';
import {
  type NodeName,
  nodeName,
  type SiteName,
  siteName,
} from '../../../../src/core/primitives/identifiers.ts';
import { seededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import type { BrokerSet, BrokerSetRecord } from '../../../../src/core/state/rocketmq/broker-set-state.ts';
import type { MetadataState } from '../../../../src/core/state/state.ts';
import { foundedTier, type LoopHarness, PLACES } from '../../node/loop-harness.ts';
import type { AlertJudge } from './alert-judge.ts';
import { BrokerRequests } from './broker-requests.ts';
import { CLUSTER, heartbeat, NAME, refOf } from './broker-signs.ts';
import { CommittedElections } from './committed-elections.ts';
import { FakeBroker, STEP_MS } from './fake-brokers.ts';
import { FakeConsumer } from './fake-consumer.ts';
import { replicate } from './fake-replication.ts';
import { HostChecks } from './host-checks.ts';

export const A = nodeName('pollux-a');
export const B = nodeName('pollux-b');
export const W = nodeName('pollux-w');
export const NODES: readonly NodeName[] = [A, B, W];
export const IDC_A = siteName('idc-a');
export const IDC_B = siteName('idc-b');

const REGISTRATION_MS = 30_000;
const CHECK_MS = 1_000;
/** A stopping slave exits after the first time, and a master that gets no successor after the second. */
const STOP_MS = { slave: 1_000, master: 5_000 };

const siteOf = (node: NodeName): SiteName => PLACES.find((place) => place.node === node)?.site ?? IDC_A;

export class BrokerTier {
  readonly tier: LoopHarness;
  readonly brokers: readonly FakeBroker[];
  readonly logged: string[] = [];
  /** Every question that was asked of a broker, as `node address kind`. */
  readonly asked: string[] = [];
  readonly acknowledged = new Set<string>();
  /** Pairs of sites, both paths, between which nothing passes. */
  readonly cutSites = new Set<string>();
  /** Part of all heartbeats, questions and peer messages that are lost. */
  loss = 0;
  /** While this is set, no producer sends. */
  isIdle = false;
  /** How long the kernel keeps a silent connection. */
  kernelTimeoutMs = 900_000;
  /** If set, it judges the alerts after every step. */
  alertJudge: AlertJudge | null = null;
  /** Who became master in which epoch, as the brokers took it. */
  readonly #reigns = new Map<number, number>();
  readonly #disks = new CommittedElections();
  readonly #requests: BrokerRequests;
  readonly #hostChecks: HostChecks;
  /** Two consumer groups, each with its one member in another IDC. */
  readonly #consumers = [new FakeConsumer(IDC_A), new FakeConsumer(IDC_B)];
  readonly #random;
  #nextChannel = 1;
  #steps = 0;

  constructor(sites: readonly SiteName[], seed = 1, tickMs?: number) {
    this.#random = seededRandom(seed * 7919 + 13);
    this.brokers = sites.map((site, index) => new FakeBroker(index + 1, site));
    const { tier } = foundedTier({
      seed,
      tickMs,
      entriesBeforeSnapshot: 1_000_000,
      askBroker: (address, ask, node) => this.#ask(address, ask, node),
    });
    this.tier = tier;
    this.#requests = new BrokerRequests({
      tier,
      reaches: (broker, node) => this.#reaches(broker, node),
      someNode: (broker) => this.#someNode(broker),
    });
    this.#hostChecks = new HostChecks(tier);
    tier.onEffect = (node, effect) => {
      this.#hostChecks.note(node, effect);
      if (effect.kind === 'persist') this.#disks.written(node, effect.batch.entries);
      if (effect.kind === 'log') this.logged.push(`${node} ${effect.event}`);
    };
  }

  broker(id: number): FakeBroker {
    const found = this.brokers[id - 1];
    assert.ok(found, `broker ${id}`);
    return found;
  }

  /** As any node that runs and knows of it sees it: of those, the newest. */
  get set(): BrokerSet {
    const sets = this.#running().flatMap((node) => this.tier.loop(node).state().brokerSets.get(NAME) ?? []);
    const [newest] = sets.sort(
      (one, other) => other.masterEpoch - one.masterEpoch || other.syncStateSetEpoch - one.syncStateSetEpoch,
    );
    assert.ok(newest, 'the set is known');
    return newest;
  }

  get state(): MetadataState {
    return this.tier.loop(this.leader).state();
  }

  get leader(): NodeName {
    const leader = this.tier.leader();
    assert.ok(leader, 'a leader');
    return leader;
  }

  get currentMaster(): FakeBroker {
    const master = this.set.master;
    assert.ok(master !== null, 'a master');
    return this.broker(master);
  }

  /** Every broker has an id and a place, the first is master, and all are in sync. */
  begin(): this {
    for (const { id, address, site, hasPlugIn, handsOver, minInSyncReplicas } of this.brokers) {
      const name = { cluster: CLUSTER, name: NAME, brokerId: id, address, site };
      const registerCheckCode = `${address};${id}`;
      this.commit({ type: 'brokerSet.applyId', ...name, registerCheckCode });
      if (hasPlugIn)
        this.commit({
          type: 'brokerSet.noteBroker',
          name: NAME,
          brokerId: id,
          hasPlugIn,
          minInSyncReplicas,
          ...(handsOver && { handsOver }),
        });
    }
    const name = { cluster: CLUSTER, name: NAME, brokerId: 1 };
    const request = { kind: 'electMaster', ...name, designated: false, unsafe: false, by: 'broker' } as const;
    assert.ok(this.tier.ask(this.leader, { type: 'brokerSet', request }).ok);
    this.until(() => this.isWhole(), 'all in sync', 20_000);
    // Whoever has listened for less than this accuses nobody.
    this.run(3_000);
    return this;
  }

  /** Gives every broker these traits. */
  with(traits: Partial<FakeBroker>): this {
    for (const broker of this.brokers) Object.assign(broker, traits);
    return this;
  }

  /** An operator wants this master. */
  elect(brokerId: number, unsafe = false): ClientReply {
    const name = { cluster: CLUSTER, name: NAME, brokerId };
    const request = { kind: 'electMaster', ...name, designated: true, unsafe, by: 'eve' } as const;
    const ticket = this.tier.request(this.leader, { type: 'brokerSet', request });
    let reply = this.tier.reply(ticket);
    this.until(() => {
      reply ??= this.tier.reply(ticket);
      return reply !== null;
    }, 'answered');
    return reply ?? assert.fail();
  }

  /** Moves the master, and returns the time until all brokers are in sync again. */
  moveTo(brokerId: number): number {
    assert.ok(this.elect(brokerId).ok);
    return this.untilWhole();
  }

  untilWhole(): number {
    return this.until(() => this.tier.leader() !== null && this.isWhole(), 'whole', 60_000);
  }

  get lastElection(): BrokerSetRecord {
    return this.state.brokerSetHistory.at(-1) ?? assert.fail('no election');
  }

  msToPoll({ id, pollMs }: FakeBroker): number {
    return pollMs - (((this.#steps + id) * STEP_MS) % pollMs);
  }

  isShownUp(address: string): boolean {
    const servers = this.tier.loop(this.leader).serverHealth(this.tier.now);
    return servers.find((server) => server.address === address)?.state === 'up';
  }

  alertOf(name: string): string | undefined {
    return this.tier
      .loop(this.leader)
      .alerts()
      .find((alert) => alert.name === name)?.message;
  }

  isWhole(): boolean {
    const { master, syncStateSet, masterEpoch } = this.set;
    return (
      master !== null &&
      syncStateSet.length === this.brokers.length &&
      this.brokers.every((broker) => broker.masterEpoch === masterEpoch && broker.role !== 'fenced')
    );
  }

  run(forMs: number): void {
    const end = this.tier.now.monotonicMs + forMs;
    while (this.tier.now.monotonicMs < end) this.#step();
  }

  until(condition: () => boolean, what: string, limitMs = 10_000): number {
    const start = this.tier.now.monotonicMs;
    while (!condition()) {
      if (this.tier.now.monotonicMs - start > limitMs) assert.fail(`never: ${what}; ${this.describe()}`);
      this.#step();
    }
    return this.tier.now.monotonicMs - start;
  }

  kill(id: number): void {
    const broker = this.broker(id);
    broker.state = 'down';
    broker.disconnect();
    this.#hangUp(broker, NODES);
  }

  /** SIGTERM. */
  terminate(id: number): void {
    const broker = this.broker(id);
    if (broker.state !== 'up' || !broker.handsOver) {
      this.kill(id);
      return;
    }
    broker.stoppingMs ??= 0;
    for (const node of NODES) this.#heartbeat(broker, node);
  }

  /** Follows the remedy of the alert `brokerDiverged`. */
  restartEmpty(id: number): void {
    this.kill(id);
    Object.assign(this.broker(id), { log: [], epochs: [] }).restart();
  }

  /** The connections of this broker to these nodes end. */
  hangUp(id: number, nodes: readonly NodeName[]): void {
    this.#hangUp(this.broker(id), nodes);
  }

  cutSite(site: SiteName): void {
    for (const { site: other } of PLACES) if (other !== site) this.cutSites.add(pairOf(site, other));
    this.#cutNodes();
  }

  cutLink(): void {
    this.cutSites.add(pairOf(IDC_A, IDC_B));
    this.#cutNodes();
  }

  heal(): void {
    this.cutSites.clear();
    this.tier.cut.clear();
    this.loss = 0;
    for (const broker of this.brokers) broker.unreachableFrom.clear();
  }

  /** Brokers that take writes, by what they believe. */
  masters(): FakeBroker[] {
    return this.brokers.filter(({ role, state }) => role === 'master' && state !== 'down');
  }

  describe(): string {
    const brokers = this.brokers.map(
      ({ id, state, role, masterEpoch, log, epochs }) =>
        `${id} ${state} ${role} ${masterEpoch} (${log.length}; ${epochs.map(({ epoch, start }) => `${epoch}@${start}`).join(' ')})`,
    );
    const { master, masterEpoch, syncStateSet } = this.set;
    return `master ${master} of ${masterEpoch}, in sync ${syncStateSet.join()}; ${brokers.join('; ')}; leader ${this.tier.leader()}`;
  }

  /** What was committed, judged once more from a disk, and that nothing is lost which was acknowledged. */
  judge(): void {
    const appliedIndex = (node: NodeName): number => this.tier.loop(node).state().appliedIndex;
    const [newest] = this.#running().sort((one, other) => appliedIndex(other) - appliedIndex(one));
    assert.ok(newest !== undefined);
    this.#disks.judge(newest, appliedIndex(newest));
    const [lost] = this.lost();
    assert.ok(lost === undefined, `${lost} was acknowledged and is lost; ${this.describe()}`);
    assert.deepEqual(this.divergedMembers(), [], `members differ from their master; ${this.describe()}`);
  }

  /** The acknowledged messages that the master lacks. */
  lost(): string[] {
    const held = new Set(this.currentMaster.log);
    return [...this.acknowledged].filter((message) => !held.has(message));
  }

  /** The acknowledged messages that have not reached the handler of each IDC's consumer. Call it when the set is whole. */
  unhandled(): string[] {
    // The master may have been elected after the consumers' last pull.
    for (const consumer of this.#consumers) consumer.pull(this.currentMaster);
    return [...this.acknowledged].filter((message) =>
      this.#consumers.some(({ handled }) => !handled.has(message)),
    );
  }

  /** The members of the sync state set that hold another message than their master at some offset. */
  divergedMembers(): number[] {
    const { log } = this.currentMaster;
    return this.set.syncStateSet.filter((id) =>
      this.broker(id).log.some((message, offset) => message !== log[offset]),
    );
  }

  #step(): void {
    this.#steps += 1;
    this.tier.run(STEP_MS);
    this.#carryMessages();
    for (const broker of this.brokers) if (broker.state === 'up') this.#live(broker);
    this.#requests.deliver();
    this.#hostChecks.step((address, node) => this.#hostAnswers(address, node));
    for (const broker of this.brokers) {
      for (const message of broker.acknowledged.splice(0)) this.acknowledged.add(message);
      broker.closedForMs = Math.max(0, broker.closedForMs - STEP_MS);
      broker.holdsForMs = Math.max(0, broker.holdsForMs - STEP_MS);
      broker.ghostSteps =
        broker.role === 'master' && this.set.master !== broker.id ? broker.ghostSteps + 1 : 0;
      if (broker.role !== 'master') continue;
      const masterOfEpoch = this.#reigns.get(broker.masterEpoch) ?? broker.id;
      assert.equal(masterOfEpoch, broker.id, `two masters of epoch ${broker.masterEpoch}`);
      this.#reigns.set(broker.masterEpoch, broker.id);
    }
    this.alertJudge?.look(this.tier, {
      acknowledged: this.acknowledged.size,
      isObservable: this.#isMasterObservable(),
      describe: () => this.describe(),
    });
  }

  #isMasterObservable(): boolean {
    const leader = this.tier.leader();
    if (leader === null || this.set.master === null || this.currentMaster.role !== 'master') return false;
    return this.#running().some(
      (node) => this.#reaches(this.currentMaster, node) && !this.#isCut(siteOf(node), siteOf(leader)),
    );
  }

  #live(broker: FakeBroker): void {
    const offsetMs = broker.id * STEP_MS;
    const isDue = (everyMs: number): boolean => (this.#steps * STEP_MS + offsetMs) % everyMs === 0;
    if (isDue(broker.heartbeatMs)) for (const node of NODES) this.#heartbeat(broker, node);
    if (this.#exits(broker)) return;
    if (broker.handsOver && broker.role === 'master') for (const node of NODES) this.#pulse(broker, node);
    if (isDue(broker.pollMs)) this.#requests.poll(broker);
    if (broker.role === 'fenced') return;
    const { hasNewRole } = broker;
    broker.hasNewRole = false;
    if (broker.registers && (hasNewRole || isDue(REGISTRATION_MS))) this.#requests.register(broker);
    if (broker.hasPlugIn && (hasNewRole || isDue(CHECK_MS))) this.#requests.askReplicationState(broker);
    if (broker.role === 'master' && isDue(CHECK_MS)) this.#requests.reportSyncStateSet(broker);
  }

  #exits(broker: FakeBroker): boolean {
    if (broker.stoppingMs === null) return false;
    broker.stoppingMs += STEP_MS;
    const exits = broker.stoppingMs >= STOP_MS[broker.role === 'master' ? 'master' : 'slave'];
    if (exits) this.kill(broker.id);
    return exits;
  }

  #pulse(broker: FakeBroker, node: NodeName): void {
    if (this.#reaches(broker, node) && !this.#isLost())
      this.tier.input(node, { kind: 'broker', heard: { ...refOf(broker.id), what: 'pulse' } });
  }

  /** The kernel answers for a process that is paused or has ended. */
  #hostAnswers(address: string, node: NodeName): boolean {
    const broker = this.brokers.find((one) => one.address === address);
    return (
      broker !== undefined &&
      broker.obstacle?.dead === undefined &&
      this.#reaches(broker, node) &&
      !this.#isLost()
    );
  }

  #heartbeat(broker: FakeBroker, node: NodeName): void {
    if (!this.#reaches(broker, node) || this.#isLost()) return;
    let channel = broker.channels.get(node);
    if (channel === undefined) {
      channel = this.#nextChannel;
      this.#nextChannel += 1;
      broker.channels.set(node, channel);
    }
    const maxOffset = BigInt(broker.log.length);
    const confirmOffset = BigInt(broker.confirmOffset);
    const said = { epoch: broker.epochs.at(-1)?.epoch ?? 0, maxOffset, confirmOffset, zone: broker.site };
    const plugIn = {
      ...broker.report,
      ...(broker.fault !== null && { fault: broker.fault }),
      ...(broker.stoppingMs !== null && { isStopping: true as const }),
    };
    this.tier.input(node, { kind: 'broker', heard: heartbeat(broker.id, { channel, ...said, plugIn }) });
  }

  /** Each broker that acts as master has a producer beside it, which sends one message in each step. */
  #carryMessages(): void {
    const nowMs = this.tier.now.monotonicMs;
    const masters = this.masters().filter(({ state }) => state === 'up');
    if (!this.isIdle)
      for (const master of masters) master.send(`${master.masterEpoch}:${this.#steps}`, nowMs);
    replicate({
      brokers: this.brokers,
      kernelTimeoutMs: this.kernelTimeoutMs,
      passes: (one, other) => !this.#isCut(one.site, other.site) && !this.#isLost(),
    });
    for (const master of masters) master.acknowledge(nowMs);
    for (const consumer of this.#consumers) {
      const hasRoutes = !this.#isCut(consumer.site, siteOf(W));
      if (hasRoutes) consumer.master = masters.find(({ id }) => id === this.set.master) ?? null;
      const { master, site } = consumer;
      if (master !== null && masters.includes(master) && !this.#isCut(site, master.site))
        consumer.pull(master);
    }
  }

  #someNode(broker: FakeBroker): NodeName | null {
    const reachable = this.#running().filter((node) => this.#reaches(broker, node));
    return reachable[this.#random.integer(0, reachable.length)] ?? null;
  }

  #ask(address: string, ask: BrokerAsk, node: NodeName): RocketmqProbeAnswer | null {
    if (ask.kind === 'checkHost') return null;
    this.asked.push(`${node} ${address} ${ask.kind}`);
    const broker = this.brokers.find((one) => one.address === address);
    const silent: RocketmqProbeAnswer = { kind: 'silent', waitedMs: 300 };
    if (broker === undefined || !this.#reaches(broker, node) || this.#isLost()) return silent;
    switch (broker.state) {
      case 'up':
        return broker.obstacle?.alive ?? broker.answer(ask);
      case 'down':
        return broker.obstacle?.dead ?? { kind: 'refused', error: 'ECONNREFUSED' };
      case 'silent':
        return broker.obstacle?.dead ?? silent;
    }
  }

  #reaches(broker: FakeBroker, node: NodeName): boolean {
    return !broker.unreachableFrom.has(node) && !this.#isCut(broker.site, siteOf(node));
  }

  #isCut(one: SiteName, other: SiteName): boolean {
    return this.cutSites.has(pairOf(one, other));
  }

  #isLost(): boolean {
    return this.loss > 0 && this.#random.next() < this.loss;
  }

  #cutNodes(): void {
    for (const from of PLACES)
      for (const to of PLACES)
        if (this.#isCut(from.site, to.site)) this.tier.cut.add(`${from.node}>${to.node}`);
  }

  #hangUp(broker: FakeBroker, nodes: readonly NodeName[]): void {
    for (const node of nodes) {
      const channel = broker.channels.get(node);
      broker.channels.delete(node);
      if (channel === undefined || !this.#reaches(broker, node)) continue;
      const heard = {
        what: 'closed',
        cluster: CLUSTER,
        name: NAME,
        address: broker.address,
        channel,
      } as const;
      this.tier.input(node, { kind: 'broker', heard });
    }
  }

  #running(): NodeName[] {
    return NODES.filter((node) => this.tier.runs(node));
  }

  commit(command: Command): void {
    const reply = this.tier.ask(this.leader, { type: 'propose', command });
    assert.ok(reply.ok, reply.ok ? '' : reply.refusal.message);
  }
}

const pairOf = (one: SiteName, other: SiteName): string => [one, other].sort().join();
