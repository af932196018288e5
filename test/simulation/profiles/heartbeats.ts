/**
 * Runs with a group of brokers that register by heartbeat: the production loop and `HttpBrokers` over model brokers.
 * Clients write to every broker that takes a write, as if each had a stale route. A master has to hold every write
 * that was acknowledged before, and after the faults the group has to become whole with equal logs.
 */

import { inspect } from 'node:util';
import type { TierEvent } from '../../../src/core/leader/effects.ts';
import type { GroupDeclaration } from '../../../src/core/leader/requests.ts';
import { must, unreachable } from '../../../src/core/primitives/assert.ts';
import {
  clusterName,
  groupKey,
  groupName,
  replicaId,
  siteName,
} from '../../../src/core/primitives/identifiers.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import { HttpBrokers } from '../../../src/heartbeat/http-brokers.ts';
import { Turns } from '../brokers/broker-drivers.ts';
import {
  type BrokerFault,
  drawHeartbeatPlan,
  type HeartbeatPlan,
  heartbeatPlanSchema,
} from '../heartbeats/heartbeat-plan.ts';
import { ModelBroker, type Write } from '../heartbeats/model-broker.ts';
import { AlertOracle, PAGED_WITHIN_MS } from '../oracles/alerts.ts';
import { consensusOracles } from '../oracles/consensus-oracles.ts';
import { repeatedCommands } from '../oracles/repeated-commands.ts';
import type { DriverFactory } from '../world/environment.ts';
import { insist } from '../world/insist.ts';
import { Pager } from '../world/pager.ts';
import { demand } from '../world/violation.ts';
import { World } from '../world/world.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

const CLUSTER = clusterName('main');
const NAME = groupName('logs');
const KEY = groupKey(CLUSTER, NAME);
const WRITE_EVERY_MS = 90;
/** A broker that has not truncated may stay in the sync set, so the operator looks at the alerts before the last check. */
const ALERT_WITHIN_MS = 5_000;
const LIE_FOUND_WITHIN_MS = 7_000;
/** The log grows for this long before an adapter lies, so that its offset can fall. */
const HONEST_MS = 1_500;
/** The operator waits for this long before forcing a failover. */
const HOPE_MS = 10_000;
const WHOLE_WITHIN_MS = 60_000;

const drivers: DriverFactory = ({ clock, timers, state }) => {
  const after = (delayMs: number, run: () => void): (() => void) => {
    const handle = timers.setTimeout(run, delayMs);
    return () => timers.clear(handle);
  };
  const committed = () => state().groups.get(KEY) ?? null;
  return new Map([['http', new HttpBrokers({ clock, timers: { after }, committed })]]);
};

class Run {
  readonly #plan: HeartbeatPlan;
  readonly #world: World;
  readonly #brokers: readonly ModelBroker[];
  readonly #acknowledged: Write[] = [];
  readonly #alerts = new AlertOracle({
    world: () => this.#world,
    clientsOf: () => [{ name: 'writers', acknowledged: this.#acknowledged.length, hasWay: this.#writes > 0 }],
    isObscured: (_group, leader) =>
      this.#brokers.some(
        ({ isLying, hasSkippedTruncation, cuts, site }) =>
          isLying || hasSkippedTruncation || cuts.nodes > 0 || !this.#world.network.joins(site, leader.name),
      ),
  });
  #group: BrokerGroup | undefined;
  #writes = 0;

  constructor(plan: HeartbeatPlan, onNote?: OnNote) {
    const { seed, timing, tickIntervalMs, weather } = plan;
    const turns = new Turns();
    this.#plan = plan;
    this.#world = new World({
      seed,
      size: 3,
      timing,
      tickIntervalMs,
      weather,
      drivers,
      oracles: [
        { decided: (node) => this.#decided(node.loop().state().groups.get(KEY)) },
        ...consensusOracles(timing.electionTimeoutMs),
        this.#alerts,
        repeatedCommands(),
        { published: (_node, event) => this.#published(event) },
      ],
      settle: () => {
        turns.want();
        return turns.settle();
      },
      ...(onNote === undefined ? {} : { onNote }),
    });
    this.#brokers = plan.sites.map(
      (site, position) =>
        new ModelBroker(replicaId(`logs-${position + 1}`), siteName(site), {
          world: this.#world,
          group: KEY,
          broker: (id) => this.#broker(id),
          acknowledged: (master, write) => this.#judge(master, write),
        }),
    );
  }

  async live(): Promise<LifeReport> {
    const world = this.#world;
    this.#declare();
    await this.#becomeWhole('a fit group is adopted');
    this.#broker(this.#group?.master).isCareless = this.#plan.hasCarelessAdapter;
    await this.#beginLie();
    if (this.#plan.faultsMs > PAGED_WITHIN_MS) this.#alerts.pager = new Pager(world);
    for (const { atMs, strike } of this.#plan.faults)
      world.at(atMs, () => ('world' in strike ? world.perform(strike.world) : this.#strike(strike.broker)));
    await world.run(this.#plan.faultsMs);
    world.heal();
    for (const broker of this.#brokers) broker.isCareless = false;
    this.#endLie();
    await world.run(ALERT_WITHIN_MS);
    this.#correctAdapters();
    await this.#becomeWhole('a healed group becomes whole again');
    await this.#alerts.demandAllClear();
    for (const oracle of world.judge.oracles) oracle.ended?.();
    const { steps, fingerprint, counts, judge } = world;
    return { steps, fingerprint, counts: { ...counts, ...judge.counts } };
  }

  /** A lie is found only once it has lasted for seconds, so the faults wait for that. */
  async #beginLie(): Promise<void> {
    const { liar } = this.#plan;
    if (liar === undefined) return;
    const world = this.#world;
    const broker = must(this.#brokers[liar.position], 'the liar is a broker');
    await world.run(HONEST_MS);
    world.note(`${broker.id} lies: ${liar.lie}`);
    broker.lie(liar.lie);
    await world.run(LIE_FOUND_WITHIN_MS);
    const alerts = world.leader()?.loop().alerts() ?? [];
    const isNamed = alerts.some(
      ({ name, message }) => name === 'impossibleReport' && message.includes(broker.id),
    );
    demand(isNamed, 'an alert names a broker whose reports are impossible', () => this.#describe());
    world.count('liesFound');
  }

  #endLie(): void {
    for (const broker of this.#brokers.filter(({ isLying }) => isLying)) {
      broker.kill();
      broker.start();
    }
  }

  #published(event: TierEvent): void {
    if (event.type !== 'alertRaised' || event.alert.name !== 'impossibleReport') return;
    const isHonest = this.#plan.liar === undefined && !this.#plan.hasCarelessAdapter;
    demand(!isHonest, 'honest adapters are believed', () => event.alert.message);
  }

  /** After a lie the tier may be unable to prove a promotion. The operator then looks at the logs, and names a complete one. */
  #decideAfterLie(): void {
    const leader = this.#world.leader();
    if (
      this.#plan.liar === undefined ||
      !leader
        ?.loop()
        .alerts()
        .some(({ name }) => name === 'unprovable')
    )
      return;
    const complete = this.#brokers.find(({ log }) =>
      this.#acknowledged.every(({ id, offset }) => log[offset - 1] === id),
    );
    const to = must(complete, 'some broker has every acknowledged write').id;
    this.#world.count('decidedAfterLie');
    leader.request({ type: 'failover', group: KEY, to, unsafe: true, by: 'operator' }, () => undefined);
  }

  #broker(id: string | null | undefined): ModelBroker {
    return must(
      this.#brokers.find((broker) => broker.id === id),
      `${id} is a broker`,
    );
  }

  #declare(): void {
    const { policy, onShortage } = this.#plan;
    const declaration: GroupDeclaration = {
      cluster: CLUSTER,
      name: NAME,
      kind: 'http',
      watchOnly: false,
      preferredMaster: null,
      policy,
      onShortage,
      timeFenceSeconds: 2,
      detectionMs: 1_000,
      cooldownMs: 0,
      replicas: this.#brokers.map(({ id, site }, position) => {
        const endpoints = { client: `${id}:9000`, replication: `${id}:9000`, announced: null };
        return { id, site, endpoints, priority: position + 1 };
      }),
      owner: 'simulation',
      labels: {},
    };
    for (const broker of this.#brokers) broker.start();
    insist(this.#world, { type: 'addGroup', declaration, planOnly: false, by: 'operator' }, () =>
      this.#write(),
    );
  }

  #write(): void {
    this.#world.at(WRITE_EVERY_MS, () => this.#write());
    for (const broker of this.#brokers) {
      this.#writes += 1;
      broker.append(this.#writes);
    }
  }

  #decided(group: BrokerGroup | undefined): void {
    if (group?.phase.kind !== this.#group?.phase.kind && group !== undefined) {
      this.#world.count(group.phase.kind);
      this.#world.note(`epoch ${group.epoch} of ${group.master}: ${JSON.stringify(group.phase.kind)}`);
    }
    this.#group = group;
  }

  /** A write that was confirmed before a fence may be acknowledged late, so only writes of no later epoch are looked for. */
  #judge(master: ModelBroker, write: Write): void {
    this.#world.count('acknowledged');
    this.#acknowledged.push(write);
    const lost = this.#acknowledged.find(
      ({ id, offset, epoch }) => epoch <= write.epoch && master.log[offset - 1] !== id,
    );
    demand(
      lost === undefined,
      'a master has every acknowledged write',
      () => `${master.id} acknowledges in epoch ${write.epoch}, and lacks ${JSON.stringify(lost)}`,
    );
  }

  #strike({ kind, victim, forMs }: BrokerFault): void {
    const world = this.#world;
    const broker = this.#broker(victim === 'master' ? this.#group?.master : this.#brokers[victim]?.id);
    const cut = (from: keyof ModelBroker['cuts']): void => {
      broker.cuts[from] += 1;
      world.at(forMs, () => {
        broker.cuts[from] -= 1;
      });
    };
    world.count(`brokers: ${kind}`);
    world.note(`${kind} ${broker.id} for ${forMs} ms`);
    switch (kind) {
      case 'kill':
      case 'killAll':
        for (const killed of kind === 'kill' ? [broker] : this.#brokers) {
          killed.kill();
          world.at(forMs, () => killed.start());
        }
        return;
      case 'freeze':
        broker.freeze(forMs);
        return;
      case 'cutOff':
      case 'cutFromNodes':
      case 'cutFromBrokers':
        if (kind !== 'cutFromBrokers') cut('nodes');
        if (kind !== 'cutFromNodes') cut('brokers');
        return;
      case 'switchover': {
        const to = victim === 'master' ? null : broker.id;
        world
          .leader()
          ?.request({ type: 'switchover', group: KEY, to, planOnly: false, by: 'operator' }, (reply) => {
            if (reply?.ok === true) world.count('brokers: switchover accepted');
          });
        return;
      }
      default:
        unreachable(kind);
    }
  }

  /** An operator does what the alerts ask after an adapter has lied, or has not truncated. */
  #correctAdapters(): void {
    const leader = this.#world.leader();
    const group = this.#group;
    if (leader === null || group === undefined) return;
    for (const { name, message, subject } of leader.loop().alerts()) {
      const broker = this.#brokers.find(({ id }) => id === subject.server);
      if (broker === undefined || (!broker.hasSkippedTruncation && this.#plan.liar === undefined)) continue;
      if (name === 'retained') {
        const said = { key: KEY, epoch: group.epoch, replica: broker.id, by: 'operator', wallMs: 0 };
        leader.request(
          { type: 'propose', command: { type: 'group.releaseReplica', ...said } },
          () => undefined,
        );
      } else if (message.includes('truncated its log')) {
        this.#world.count('adaptersCorrected');
        this.#world.note(`the operator corrects ${broker.id}`);
        broker.correct();
      }
    }
  }

  #isWhole(): boolean {
    const set = this.#group?.syncSets.at(-1);
    const roles = this.#brokers.map(({ role }) => role);
    return (
      this.#group?.phase.kind === 'active' &&
      set?.members.length === roles.length - 1 &&
      roles.filter((role) => role === 'slave').length === roles.length - 1
    );
  }

  /** Waits until the group is whole and every broker has a new acknowledged write, and then compares the logs. */
  async #becomeWhole(promise: string): Promise<void> {
    const world = this.#world;
    const before = this.#acknowledged.length;
    const isDone = (): boolean => {
      const newest = this.#acknowledged.at(-1);
      if (newest === undefined || this.#acknowledged.length === before || !this.#isWhole()) return false;
      return this.#brokers.every(({ log }) => log[newest.offset - 1] === newest.id);
    };
    const startedMs = world.nowMs;
    while (!(await world.runUntil(isDone, 1_000))) {
      demand(world.nowMs - startedMs < WHOLE_WITHIN_MS, promise, () => this.#describe());
      if (world.nowMs - startedMs >= HOPE_MS) this.#decideAfterLie();
      this.#correctAdapters();
    }
    for (const { id: broker, log } of this.#brokers) {
      const lost = this.#acknowledged.find(({ id, offset }) => log[offset - 1] !== id);
      const detail = () => `${broker} lacks ${JSON.stringify(lost)}`;
      demand(lost === undefined, 'a broker that is in sync has every acknowledged write', detail);
    }
  }

  #describe(): string {
    const alerts = (this.#world.leader()?.loop().alerts() ?? []).map(({ message }) => message);
    const brokers = this.#brokers.map(({ id, role, log }) => `${id} ${role} at ${log.length}`);
    const { policy, onShortage } = this.#plan;
    const phase = inspect(this.#group?.phase, { breakLength: Number.POSITIVE_INFINITY });
    return `${policy} ${onShortage} ${phase}; ${brokers.join(', ')}; ${alerts.join(' | ')}`;
  }
}

const prepared = (plan: HeartbeatPlan) => ({ plan, live: (onNote?: OnNote) => new Run(plan, onNote).live() });

export const heartbeats: Profile = {
  name: 'heartbeats',
  mustHappen: {
    acknowledged: 30,
    promoting: 0.8,
    truncations: 0.3,
    adaptersCorrected: 0.03,
    liesFound: 0.1,
    outagesAlerted: 0.02,
    'brokers: killAll': 0.05,
    'brokers: switchover accepted': 0.05,
  },
  prepare: (seed) => prepared(drawHeartbeatPlan(seed)),
  resume: (written) => prepared(heartbeatPlanSchema.parse(written)),
};
