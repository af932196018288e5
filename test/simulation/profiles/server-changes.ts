/**
 * Runs in which an operator adds, replaces, removes and drains servers. All oracles of the failover profile look on. Some
 * runs have no other fault: there a steady writer must not notice a planned change, and hardly the death of a slave.
 */
import { z } from 'zod';
import type { ClientRequest } from '../../../src/core/leader/requests.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { replicaId, siteName } from '../../../src/core/primitives/identifiers.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import type { BrokerFault } from '../brokers/broker-plan.ts';
import type { TierGroup } from '../brokers/broker-tier.ts';
import { ModelClient } from '../redis/model-connections.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { streamsOf } from '../world/streams.ts';
import { demand } from '../world/violation.ts';
import { Dice, whole } from './dice.ts';
import { Life } from './failover.ts';
import { drawFailoverPlan } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

const SPARE = 'orders-new';
const ASK_AGAIN_MS = 400;
const TRIES = 8;
const WRITE_EVERY_MS = 3;
const REFUSED_AT_MOST_MS = 300;
const RESTART_AFTER_MS = 1_500;
const CALM_MS = 5_000;
const ENDS_WITHIN_MS = 60_000;

/** Commands by hand would also reach servers that pollux does not manage, of which nothing is promised. */
const FAULTS: readonly BrokerFault['kind'][] = [
  'killServer',
  'stopServer',
  'lagReplica',
  'cutBrokers',
  'switchover',
  'failover',
  'setPolicy',
  'evacuate',
  'returnTo',
];

const orderSchema = z.strictObject({
  atMs: z.number(),
  kind: z.enum(['add', 'replace', 'replaceDead', 'remove', 'restart']),
  /** Position among the slaves of that moment. */
  slave: z.int().min(0),
});
const planSchema = failoverPlanSchema.extend({ orders: z.array(orderSchema) });
type Plan = z.infer<typeof planSchema>;
type Order = z.infer<typeof orderSchema>;

function drawPlan(seed: number): Plan {
  const dice = new Dice(streamsOf(seed)('server changes'));
  const base = drawFailoverPlan(seed);
  const group = must(base.brokers.groups[0], 'a plan has a group');
  const spare = { id: SPARE, site: dice.pick(['idc-a', 'idc-b']), isSpare: true };
  const isCalm = dice.chance(0.3);
  const kinds = ['add', 'replace', 'replaceDead', 'remove', 'restart'] as const;
  const orders = Array.from({ length: isCalm ? 1 : dice.random.integer(1, 4) }, () => ({
    atMs: whole(dice.between(1_200, isCalm ? 1_500 : base.faultsMs - 2_000)),
    kind: dice.pick(kinds),
    slave: dice.random.integer(0, 6),
  }));
  const faults = base.faults.filter(
    ({ strike }) => 'world' in strike || FAULTS.includes(strike.brokers.kind),
  );
  const calm = { lateShare: 0, witnessReaches: true, backlogBytes: 1_048_576 };
  return planSchema.parse({
    ...base,
    brokers: {
      ...base.brokers,
      groups: [{ ...group, servers: [...group.servers, spare] }],
      ...(isCalm && calm),
    },
    faultsMs: isCalm ? CALM_MS : base.faultsMs,
    faults: isCalm
      ? []
      : faults.filter(
          ({ strike }) =>
            dice.chance(0.6) &&
            !('brokers' in strike && 'policy' in strike.brokers && strike.brokers.policy === 'async'),
        ),
    orders,
  });
}

class Operator {
  readonly #life: Life;
  readonly #group: TierGroup;
  /** When a slave was killed without a drain. */
  #killedMs: number | null = null;

  constructor(life: Life) {
    this.#life = life;
    this.#group = must(life.tier.groups[0], 'a plan has a group');
  }

  get #now(): BrokerGroup {
    return must(this.#life.committed.of(this.#group.key), 'the group is adopted').now;
  }

  #server(id: string | null): ModelServer {
    return must(this.#group.byReplica.get(id ?? ''), `${id} is a server`);
  }

  #ask(request: ClientRequest, tries = 1, accepted: () => void = () => undefined): void {
    const { world } = this.#life;
    const again = (): void => {
      if (tries > 1) world.at(ASK_AGAIN_MS, () => this.#ask(request, tries - 1, accepted));
    };
    const isTaken = world.leader()?.request(request, (reply) => {
      world.note(`${request.type}: ${reply?.ok === false ? reply.refusal.message : reply?.ok}`);
      (reply?.ok === true ? accepted : again)();
    });
    if (isTaken !== true) again();
  }

  #adding(replaces: string | null): ClientRequest {
    const { address, place } = this.#server(SPARE);
    const endpoints = { client: address, replication: address, announced: null };
    return {
      type: 'addReplica',
      group: this.#group.key,
      planOnly: false,
      by: 'operator',
      alignSettings: true,
      server: { id: replicaId(SPARE), site: siteName(place), endpoints, priority: 1 },
      replaces: replaces === null ? null : replicaId(replaces),
    };
  }

  #ordering(order: 'remove' | 'drain', id: string): ClientRequest {
    return {
      type: 'orderReplica',
      group: this.#group.key,
      replica: replicaId(id),
      order,
      planOnly: false,
      by: 'operator',
    };
  }

  carryOut({ kind, slave }: Order): void {
    const { world } = this.#life;
    const { replicas, master } = this.#now;
    const slaves = replicas.filter(({ id, leaving }) => id !== master && leaving !== true);
    const id = slaves[slave % slaves.length]?.id;
    // A master without slaves is never whole.
    if (id === undefined || (kind === 'remove' && slaves.length < 2)) return;
    const server = this.#server(id);
    world.note(`the operator begins: ${kind} ${id}`);
    if (kind === 'replaceDead') {
      server.kill();
      this.#killedMs = world.nowMs;
    }
    const restart = (): void => {
      server.kill();
      server.start();
    };
    const request =
      kind === 'remove' || kind === 'restart'
        ? this.#ordering(kind === 'remove' ? kind : 'drain', id)
        : this.#adding(kind === 'add' ? null : id);
    this.#ask(request, TRIES, () => {
      world.count(kind);
      if (kind === 'restart') world.at(RESTART_AFTER_MS, restart);
    });
  }

  /** Does what alerts and `group show` ask for. */
  finish(): void {
    const { world } = this.#life;
    const { key, pendingServers = [] } = this.#now;
    const alerts = world.leader()?.loop().alerts() ?? [];
    for (const { server, task } of pendingServers) {
      const isNamed = alerts.some(({ subject }) => subject.server === server.id);
      if (task.kind === 'prepare' && isNamed) this.#ask(this.#adding(task.replaces));
      if (task.kind === 'giveBack' && (isNamed || task.isAway))
        this.#ask(this.#ordering('remove', server.id));
    }
    const advice = alerts.find(({ name }) => name === 'outOfService')?.message ?? '';
    if (advice.includes('pollux group switchover'))
      this.#ask({ type: 'switchover', group: key, to: null, planOnly: false, by: 'operator' });
    // A layout that has lost an IDC cannot meet every policy.
    if (
      this.#now.policy === 'cross-idc' &&
      new Set(this.#now.replicas.flatMap(({ site, leaving }) => (leaving ? [] : site))).size < 2
    ) {
      const command = {
        type: 'group.set',
        key,
        policy: 'any-one',
        onShortage: null,
        timeFenceSeconds: null,
        detectionMs: null,
        cooldownMs: null,
        by: 'operator',
        wallMs: 0,
      } as const;
      this.#ask({ type: 'propose', command });
    }
    world.at(5 * ASK_AGAIN_MS, () => this.finish());
  }

  /** A program that never waits for slaves. Only `onShortage: block` may keep it out for long. */
  writeSteadily(): void {
    const { world, tier } = this.#life;
    const master = this.#server(this.#now.master);
    const endMs = world.nowMs + this.#life.plan.faultsMs;
    const write = (): void =>
      client.send([['SET', 'steady', '1']], 1_000, (answer) => {
        const isExcused =
          this.#killedMs !== null &&
          (this.#now.onShortage === 'block' || world.nowMs - this.#killedMs < REFUSED_AT_MOST_MS);
        demand(
          isExcused || (answer.ok && answer.value[0] === 'OK'),
          'a change of slaves stops no writer',
          () => this.#life.describe(this.#group),
        );
        world.count('steadyWrites');
        if (world.nowMs < endMs) world.at(WRITE_EVERY_MS, write);
      });
    const client = new ModelClient(tier.ground, master, master.place, 'clients', write);
  }

  isDone(): boolean {
    const { pendingServers, replicas } = this.#now;
    return (
      pendingServers === undefined &&
      replicas.every(({ joining, leaving }) => (joining ?? leaving) === undefined)
    );
  }

  watchRules(): void {
    this.#life.committed.onChange((_key, _before, { now: { replicas, syncSets } }) => {
      for (const { replica } of syncSets.flatMap(({ members }) => members))
        demand(
          replicas.some(({ id }) => id === replica),
          'no server is removed while a proof may need it',
          () => replica,
        );
    });
  }

  judgeServers(): void {
    for (const [id, { process, file }] of this.#group.byReplica) {
      const isReplica = this.#now.replicas.some((one) => one.id === id);
      const isManaged = file?.users.some(({ name }) => name === 'pollux-keeper') === true;
      demand(isManaged === isReplica, 'exactly the replicas are managed', () => id);
      const followsNobody = process?.link.master?.port === 1 && file?.replicaOf?.port === 1;
      demand(isReplica || followsNobody, 'a removed server is no master, and follows nobody', () => id);
    }
  }
}

async function live(plan: Plan, onNote?: OnNote): Promise<LifeReport> {
  const life = new Life(plan, onNote);
  const { world } = life;
  const operator = new Operator(life);
  await life.adoptAll();
  operator.watchRules();
  for (const order of plan.orders) world.at(order.atMs, () => operator.carryOut(order));
  if (plan.faults.length === 0 && plan.orders.length === 1 && plan.brokers.lateShare === 0)
    world.at(1_100, () => operator.writeSteadily());
  await life.liveThroughFaults();
  await world.run(TRIES * ASK_AGAIN_MS);
  operator.finish();
  await life.becomeWhole();
  const { groups } = life.tier;
  const isOver = await world.runUntil(
    () => operator.isDone() && groups.every((group) => life.isWhole(group)),
    ENDS_WITHIN_MS,
  );
  demand(isOver, 'a change of servers ends', () => groups.map((group) => life.describe(group)).join('; '));
  operator.judgeServers();
  return life.end();
}

const prepared = (plan: Plan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const serverChanges: Profile = {
  name: 'server-changes',
  mustHappen: { add: 0.05, replace: 0.05, replaceDead: 0.05, remove: 0.05, restart: 0.05, steadyWrites: 50 },
  prepare: (seed) => prepared(drawPlan(seed)),
  resume: (written) => prepared(planSchema.parse(written)),
};
