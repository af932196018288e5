/**
 * Simulated clusters with broker groups: the production loop and the production driver over model servers. First every
 * promise must be kept under every fault. Then all works again, and within a bound every group has to be whole, unless
 * an operator accepted its loss.
 */

import { inspect } from 'node:util';
import type { ClientRequest } from '../../../src/core/leader/requests.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import {
  clusterName,
  type GroupKey,
  type ReplicaId,
  replicaId,
  siteName,
  topicName,
} from '../../../src/core/primitives/identifiers.ts';
import type { Refusal } from '../../../src/core/primitives/refusal.ts';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { type BesideDriver, driversOf, Turns } from '../brokers/broker-drivers.ts';
import type { Moment } from '../brokers/broker-plan.ts';
import { BrokerTier, type TierGroup } from '../brokers/broker-tier.ts';
import { firstReleaseDisk, withFirstAccounts } from '../brokers/first-release.ts';
import { Producers } from '../brokers/producers.ts';
import { ServerRecords } from '../brokers/server-records.ts';
import { Strikes } from '../brokers/strikes.ts';
import { truthOf } from '../brokers/truth.ts';
import { AlertOracle } from '../oracles/alerts.ts';
import { brakesHold } from '../oracles/brokers/brakes.ts';
import { type BrokerOracle, type Case, journalOf } from '../oracles/brokers/broker-oracle.ts';
import { committedFirst } from '../oracles/brokers/committed-first.ts';
import { CommittedGroups } from '../oracles/brokers/committed-groups.ts';
import { controlConnections } from '../oracles/brokers/control-connections.ts';
import { discovery, noDeposedMaster, noEarlyMaster } from '../oracles/brokers/discovery.ts';
import { drills } from '../oracles/brokers/drills.ts';
import { files } from '../oracles/brokers/files.ts';
import { isHopeless } from '../oracles/brokers/hopeless.ts';
import { lastCopies, writesOn } from '../oracles/brokers/last-copies.ts';
import { nobodyNeedlessly } from '../oracles/brokers/needless.ts';
import { noLoss } from '../oracles/brokers/no-loss.ts';
import { oneWritable } from '../oracles/brokers/one-writable.ts';
import { sharedPasswords } from '../oracles/brokers/passwords.ts';
import { policyIsKept } from '../oracles/brokers/policy.ts';
import { queues } from '../oracles/brokers/queues.ts';
import { shortMoves } from '../oracles/brokers/short-moves.ts';
import { timeFence } from '../oracles/brokers/time-fence.ts';
import { demandUnproven, unknownServersLeftAlone } from '../oracles/brokers/unknown-servers.ts';
import { consensusOracles } from '../oracles/consensus-oracles.ts';
import type { Oracle } from '../oracles/oracle.ts';
import { repeatedCommands } from '../oracles/repeated-commands.ts';
import type { DriverFactory } from '../world/environment.ts';
import { insist } from '../world/insist.ts';
import type { TierSize } from '../world/places.ts';
import { Violation } from '../world/violation.ts';
import { World } from '../world/world.ts';
import { drawFailoverPlan, type FailoverPlan, withUpgrade } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

/** Groups on servers that work are adopted within this time. */
const TAKEN_ON_MS = 20_000;
/** What works again is whole within this time. */
const WHOLE_AGAIN_MS = 80_000;
/** An operator waits so long before the loss of what cannot be proven is accepted. */
const HOPE_MS = 12_000;
const LOOK_MS = 100;
const RELEASE_EVERY_MS = 3_000;

/** What another profile adds to a run. */
type Additions = {
  readonly size?: TierSize;
  readonly oracle?: BrokerOracle;
  readonly besideDriver?: BesideDriver;
};

export class Life {
  readonly plan: FailoverPlan;
  readonly committed = new CommittedGroups();
  readonly records = new ServerRecords();
  readonly tier: BrokerTier;
  readonly world: World;
  readonly producers: Producers;
  readonly strikes: Strikes;
  readonly turns = new Turns();
  readonly alerts = new AlertOracle(truthOf(this));
  #runsFirstRelease: boolean;

  /** `watchers` look on beside the oracles. */
  constructor(
    plan: FailoverPlan,
    onNote?: OnNote,
    watchers: readonly Oracle[] = [],
    additions: Additions = {},
  ) {
    this.plan = plan;
    this.#runsFirstRelease = plan.isFromFirstRelease === true;
    const facts: Case = { tier: () => this.tier, committed: this.committed, records: this.records };
    const { size = 3, oracle = {}, besideDriver } = additions;
    const ofFailover: readonly BrokerOracle[] = [
      noLoss(facts),
      lastCopies(facts, plan.faults.length === 1 && !this.#runsFirstRelease),
      oneWritable(facts),
      committedFirst(facts),
      files(),
      unknownServersLeftAlone(),
      controlConnections(),
      discovery(),
      noEarlyMaster(facts),
      noDeposedMaster(facts, plan.timing.probeIntervalMs),
      queues(),
      policyIsKept(facts),
      brakesHold(facts),
      timeFence(facts),
      nobodyNeedlessly(facts),
      drills(facts),
      shortMoves(facts, plan.movesWithinMs),
    ];
    // A single node only serves another profile: it agrees with nobody, and fails nothing over.
    const oracles = size === 1 ? [oracle] : [...ofFailover, oracle];
    const resyncs: BrokerOracle = {
      server: {
        resyncs: ({ host }) => this.strikes.happened('server.resyncs', this.tier.groupOf(host).key),
        resynced: ({ host }) => this.strikes.happened('server.resynced', this.tier.groupOf(host).key),
      },
    };
    this.tier = new BrokerTier(plan.seed, plan.brokers, journalOf([...oracles, resyncs]));
    const noted: Oracle = { decided: (node) => this.committed.takeNote(node.loop().state()) };
    this.world = new World({
      seed: plan.seed,
      size,
      timing: plan.timing,
      foundingLevel: plan.upgradeAtMs === undefined ? FEATURE_LEVEL : BASE_LEVEL,
      ...(this.#runsFirstRelease && { disk: firstReleaseDisk(size, this.tier.groups) }),
      tickIntervalMs: plan.tickIntervalMs,
      weather: plan.weather,
      oracles: [
        noted,
        ...(size === 1 ? [] : consensusOracles(plan.timing.electionTimeoutMs)),
        ...oracles.flatMap(({ node }) => node ?? []),
        ...(size === 1 ? [] : [this.alerts, repeatedCommands()]),
        ...watchers,
      ],
      drivers: this.#driversFor(oracles, besideDriver),
      settle: this.turns.settle,
      ...(onNote === undefined ? {} : { onNote }),
    });
    this.tier.standIn(this.world);
    this.producers = new Producers(this.tier, this.records);
    this.strikes = new Strikes(this.tier, this.committed);
    this.#noteChanges();
  }

  #driversFor(oracles: readonly BrokerOracle[], beside: BesideDriver | undefined): DriverFactory {
    const drivers = driversOf(
      () => this.tier,
      this.turns,
      (node, server) => {
        for (const { heard } of oracles) heard?.(node, server);
      },
      beside,
    );
    return (environment) => {
      const current = drivers(environment);
      if (!this.#runsFirstRelease) return current;
      return new Map([...current].map(([kind, driver]) => [kind, withFirstAccounts(driver)]));
    };
  }

  #noteChanges(): void {
    this.committed.onChange((key, before, { now, ...committed }) => {
      const { phase, epoch, master, syncSets } = now;
      const set = syncSets.at(-1);
      const members = (set?.members ?? []).map(({ replica }) => replica).join(',');
      this.world.note(
        `${key} ${phase.kind}${phase.kind === 'active' ? '' : ` ${phase.epoch} ${phase.reason}`} epoch ${epoch} master ${master} version ${set?.version} {${members}} rules ${syncSets.length}`,
      );
      this.world.count(phase.kind);
      this.#moments(key, before?.version ?? 0, set?.version ?? 0, phase.kind);
      void committed;
    });
  }

  #moments(key: GroupKey, before: number, after: number, phase: 'active' | 'fencing' | 'promoting'): void {
    const moments: Record<typeof phase, Moment> = {
      active: after > before ? 'group.changeSyncSet' : 'group.activate',
      fencing: 'group.fence',
      promoting: 'group.promote',
    };
    this.strikes.happened(moments[phase], key);
  }

  insist(request: ClientRequest, done: () => void, refused?: (refusal: Refusal) => boolean): void {
    insist(this.world, request, done, refused);
  }

  #finishUpgrade(): void {
    const command = { type: 'tier.raiseLevel', level: FEATURE_LEVEL } as const;
    this.insist({ type: 'propose', command }, () => this.world.count('upgraded'));
  }

  async renewPasswords(): Promise<void> {
    if (await this.world.runUntil(() => sharedPasswords(this.tier).length === 0, WHOLE_AGAIN_MS)) return;
    throw new Violation('each server has passwords of its own', sharedPasswords(this.tier).join('; '));
  }

  async adoptAll(): Promise<void> {
    let declared = 0;
    const { groups } = this.tier;
    for (const { declaration } of groups) {
      const request = { type: 'addGroup', declaration, planOnly: false, by: 'operator' } as const;
      this.insist(request, () => {
        declared += 1;
        if (declared === groups.length) this.#addTopic();
      });
    }
    this.producers.start();
    const isDone = (): boolean => groups.every((group) => this.isWhole(group));
    if (!(await this.world.runUntil(isDone, TAKEN_ON_MS)))
      throw new Violation('a fit group is adopted', groups.map((group) => this.describe(group)).join('; '));
    if (this.#runsFirstRelease) await this.#leaveFirstRelease();
    await this.world.run(this.plan.quietMs ?? 0);
  }

  /** Stops all nodes, and starts them with today's driver. */
  async #leaveFirstRelease(): Promise<void> {
    const { world } = this;
    if (sharedPasswords(this.tier).length > 0) world.count('sharedPasswords');
    this.#runsFirstRelease = false;
    world.note('all nodes are upgraded');
    for (const node of world.nodes) node.crash(0);
    for (const node of world.nodes) node.start();
    await world.runUntil(() => world.leader() !== null, TAKEN_ON_MS);
  }

  #addTopic(): void {
    const topic = {
      cluster: clusterName('main'),
      name: topicName('orders'),
      queues: this.tier.groups.map(({ key }) => ({ group: key, readQueues: 4, writeQueues: 4 })),
      permission: 'readWrite',
      order: false,
      near: 'prefer',
      attributes: {},
      source: 'declared',
      owner: 'simulation',
      labels: {},
    } as const;
    this.insist({ type: 'propose', command: { type: 'topic.add', topic } }, () => undefined);
  }

  /** Reigns as committed, acknowledges under its policy, everybody belongs to it again, and no older rule is left. */
  isWhole({ key, byReplica }: TierGroup): boolean {
    const now = this.committed.of(key)?.now;
    const set = now?.syncSets.at(-1);
    if (now?.phase.kind !== 'active' || now.master === null || set === undefined) return false;
    const master = byReplica.get(now.master)?.process ?? null;
    if (master === null || master.link.master !== null || master.runId !== now.reigns.at(-1)?.incarnation)
      return false;
    if (set.degraded || set.members.length !== now.replicas.length - 1 || now.syncSets.length !== 1)
      return false;
    // What was changed by hand has been put right.
    if (now.replicas.some(({ id }) => byReplica.get(id)?.process?.settings.text('repl-backlog-ttl') !== '0'))
      return false;
    return set.members.every(({ replica, incarnation }) => {
      const process = byReplica.get(replica)?.process;
      return (
        process?.runId === incarnation &&
        process.link.state === 'connected' &&
        process.link.master?.port === master.host.port
      );
    });
  }

  describe({ key, byReplica }: TierGroup): string {
    const now = this.committed.of(key)?.now;
    const servers = [...byReplica].map(([id, { process, stopped }]) => {
      if (process === null) return `${id} down`;
      const { link, stream, runId } = process;
      return `${id}${stopped ? ' stopped' : ''} ${runId.slice(0, 6)} ${link.master?.port ?? 'master'} ${link.state} ${stream.replicationId.slice(0, 6)} ${stream.offset}`;
    });
    const alerts = this.world.leader()?.loop().alerts() ?? [];
    const sets = (now?.syncSets ?? []).map(
      ({ version, members, degraded }) =>
        `${version}${degraded ? ' degraded' : ''} {${members.map(({ replica, incarnation }) => `${replica} ${incarnation.slice(0, 6)}`).join(', ')}}`,
    );
    return `${key} ${now?.policy} ${now?.onShortage} ${inspect(now?.phase, { breakLength: Number.POSITIVE_INFINITY })} epoch ${now?.epoch} master ${now?.master}, sets ${sets.join(' ')}; ${servers.join(', ')}; ${alerts.map(({ code, message }) => `${code}: ${message}`).join(' | ')}`;
  }

  #newestState() {
    const [first] = this.world.nodes;
    return (this.world.leader() ?? must(first, 'a node')).loop().state();
  }

  /** Nobody waits for a return: it goes on for as long as the IDC is not well, or an automatic one begins anew. */
  isEvacuating(): boolean {
    const drill = this.#newestState().drills.at(-1);
    return drill?.kind === 'evacuation' && drill.outcome === 'running';
  }

  describeDrill(): string {
    const { drills: all, drillMoves } = this.#newestState();
    return inspect([all.at(-1), ...drillMoves.values()], { breakLength: Number.POSITIVE_INFINITY });
  }

  async liveThroughFaults(): Promise<void> {
    const { upgradeAtMs } = this.plan;
    if (upgradeAtMs !== undefined) this.world.at(upgradeAtMs, () => this.#finishUpgrade());
    this.strikes.schedule(this.plan.faults);
    await this.world.run(this.plan.faultsMs);
    this.world.heal();
    this.strikes.end();
    this.world.note('all brokers work again');
  }

  async becomeWhole(): Promise<void> {
    const { groups } = this.tier;
    for (const group of groups) {
      for (const scope of [
        { kind: 'group', group: group.key },
        { kind: 'idc', site: siteName('idc-a') },
        { kind: 'idc', site: siteName('idc-b') },
      ] as const) {
        const command = { type: 'automatic.resume', scope, by: 'operator', wallMs: 0 } as const;
        this.insist({ type: 'propose', command }, () => undefined);
      }
      this.#takeWhatWaits(group);
      this.#releaseRetained(group);
      this.#resumeDrained(group);
      this.#watchOver(group, 0);
    }
    const before = new Map<GroupKey, number>();
    const isDone = (): boolean =>
      !this.isEvacuating() &&
      groups.every((group) => {
        if (!this.isWhole(group)) return false;
        const count = this.producers.acknowledged.get(group.key) ?? 0;
        const first = before.get(group.key);
        if (first === undefined) before.set(group.key, count);
        return first !== undefined && count > first;
      });
    if (await this.world.runUntil(isDone, WHOLE_AGAIN_MS)) return this.alerts.demandAllClear();
    if (this.isEvacuating()) throw new Violation('an evacuation of a healed tier ends', this.describeDrill());
    const unfinished = groups.filter((group) => !this.isWhole(group));
    throw new Violation(
      'a healed group becomes whole again',
      (unfinished.length > 0 ? unfinished : groups).map((group) => this.describe(group)).join('; '),
    );
  }

  /**
   * An operator. A master that somebody has controlled by hand is moved away from; where nothing can be proven any more, the
   * loss is accepted; where it could be, that is a violation.
   */
  #watchOver(group: TierGroup, waitedMs: number): void {
    this.world.at(LOOK_MS, () => {
      const alerts = this.world.leader()?.loop().alerts() ?? [];
      const isRaised = (wanted: string): boolean =>
        alerts.some(({ code, subject }) => code === wanted && subject.group === group.key);
      const unsafe = isRaised('unprovable');
      if (!unsafe && !isRaised('held')) this.#watchOver(group, 0);
      else if (waitedMs < HOPE_MS) this.#watchOver(group, waitedMs + LOOK_MS);
      else {
        if (unsafe) this.#demandHopeless(group);
        this.world.count(unsafe ? 'lossAccepted' : 'movedByHand');
        this.world.note(`the operator moves ${group.key}${unsafe ? ' and accepts the loss' : ''}`);
        this.#move(group, unsafe, null);
      }
    });
  }

  /** An operator takes the servers that nothing proves to be the group's, once every stranger has left. */
  #takeWhatWaits(group: TierGroup): void {
    if (!this.plan.faults.some(({ strike }) => 'brokers' in strike && strike.brokers.kind === 'putFileBack'))
      return;
    this.world.at(HOPE_MS, () => {
      for (const { name, subject } of this.world.leader()?.loop().alerts() ?? []) {
        if (name !== 'unknownData' || subject.kind !== 'server') continue;
        const { group: key, server: replica } = subject;
        const process = group.byReplica.get(replica)?.process ?? null;
        if (process === null) continue;
        demandUnproven(process);
        const request = {
          type: 'takeReplica',
          group: key,
          replica,
          planOnly: false,
          unsafe: true,
          by: 'operator',
        } as const;
        this.insist(request, () => this.world.count('takenByHand'));
      }
    });
  }

  /** Asked to name the server whose data is kept, the operator takes the one with the most writes. */
  #move(group: TierGroup, unsafe: boolean, to: ReplicaId | null): void {
    const request = { type: 'failover', group: group.key, to, unsafe, by: 'operator' } as const;
    const next = (): void => this.#watchOver(group, 0);
    this.insist(request, next, ({ code, field }) => {
      // A master that was attached by hand to an empty server has taken the data of its slaves with it.
      if (
        !unsafe &&
        code === 'unprovable' &&
        isHopeless(must(this.committed.of(group.key), 'a group'), group)
      ) {
        this.world.count('lossAccepted');
        this.#move(group, true, null);
        return true;
      }
      if (to !== null || field !== 'to') return false;
      const held = [...group.byReplica].map(([id, { process }]) => ({
        id,
        writes: process?.writes.length ?? -1,
      }));
      const [fullest] = held.sort((one, other) => other.writes - one.writes);
      this.world.count('serverNamed');
      this.#move(group, unsafe, replicaId(must(fullest, 'a group has servers').id));
      return true;
    });
  }

  /** An operator releases the servers that alerts name as retained, and so gives up the older writes that they hold. */
  #releaseRetained(group: TierGroup): void {
    this.world.at(RELEASE_EVERY_MS, () => {
      this.#releaseRetained(group);
      const { key, byReplica } = group;
      const leader = this.world.leader();
      const committed = this.committed.of(key);
      const replica = leader
        ?.loop()
        .alerts()
        .find(({ name, subject }) => subject.group === key && name === 'retained')?.subject.server;
      if (replica == null || committed === null) return;
      for (const id of writesOn([must(byReplica.get(replica), 'a server of the group')]))
        if ((this.records.of(key).get(id)?.version ?? 0) < committed.givenUpBelow)
          this.records.giveUpWrite(key, id);
      this.world.count('serverReleased');
      const command = {
        type: 'group.releaseReplica',
        key,
        epoch: committed.now.epoch,
        replica,
        by: 'operator',
        wallMs: 0,
      } as const;
      leader?.request({ type: 'propose', command }, () => undefined);
    });
  }

  /** An operator lets the slaves join again that were drained and never restarted. */
  #resumeDrained(group: TierGroup): void {
    this.world.at(RELEASE_EVERY_MS, () => this.#resumeDrained(group));
    for (const { id: replica, drainedBy } of this.committed.of(group.key)?.now.replicas ?? []) {
      const request = {
        type: 'orderReplica',
        group: group.key,
        replica,
        order: 'resume',
        planOnly: false,
        by: 'operator',
      } as const;
      if (drainedBy !== undefined) this.world.leader()?.request(request, () => undefined);
    }
  }

  #demandHopeless(group: TierGroup): void {
    const committed = must(this.committed.of(group.key), 'the group was declared');
    if (!isHopeless(committed, group))
      throw new Violation('what can be proven is promoted', this.describe(group));
  }

  /** Stops the traffic, and lets every oracle judge the whole run. */
  async end(): Promise<LifeReport> {
    this.producers.stop();
    await this.world.run(50);
    for (const oracle of this.world.judge.oracles) oracle.ended?.();
    return this.report();
  }

  report(): LifeReport {
    const { steps, fingerprint, counts, judge } = this.world;
    return { steps, fingerprint, counts: { ...counts, ...judge.counts } };
  }
}

async function live(plan: FailoverPlan, onNote?: OnNote): Promise<LifeReport> {
  const life = new Life(plan, onNote);
  await life.adoptAll();
  await life.liveThroughFaults();
  await life.becomeWhole();
  await life.renewPasswords();
  return life.end();
}

export const failover: Profile = {
  name: 'failover',
  mustHappen: {
    acknowledged: 100,
    steady: 0.25,
    fencing: 2.5,
    promoting: 2.2,
    killServer: 1.4,
    lagReplica: 1.2,
    cutBrokers: 0.6,
    stopServer: 0.25,
    attachByHand: 0.04,
    refuseFresh: 0.03,
    putFileBack: 0.05,
    giveAddressAway: 0.03,
    failoverByHand: 0.02,
    switchover: 0.15,
    'switchover accepted': 0.03,
    failover: 0.12,
    setPolicy: 0.08,
    setTimeFence: 0.1,
    setByHand: 0.1,
    tailsKept: 0.003,
    writesUnderFence: 60,
    naiveWriteRefused: 1,
    setTimes: 0.05,
    acknowledge: 0.02,
    stopAutomatic: 0.05,
    leftAlone: 0.01,
    movesWhileCooling: 0.03,
    evacuate: 0.3,
    returnTo: 0.2,
    abortDrill: 0.04,
    groupsMoved: 0.1,
    lossAccepted: 0.06,
    powerCut: 0.05,
    upgraded: 0.2,
    sharedPasswords: 0.1,
    leaders: 1.6,
    crash: 0.12,
    pause: 0.2,
    pausesAfterStep: 0.12,
    handOver: 0.12,
  },
  prepare(seed) {
    const plan = withUpgrade(drawFailoverPlan(seed));
    return { plan, live: (onNote) => live(plan, onNote) };
  },
  resume(written) {
    const plan = failoverPlanSchema.parse(written);
    return { plan, live: (onNote) => live(plan, onNote) };
  },
};
