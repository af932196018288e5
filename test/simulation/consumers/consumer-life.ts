/** Carries out a plan with consumers: members of the SDK, the sessions of the tier, and the maintenance of Streams, as they ship. */

import { must, unreachable } from '../../../src/core/primitives/assert.ts';
import { consumerGroupName, siteName, topicName } from '../../../src/core/primitives/identifiers.ts';
import type { Result } from '../../../src/core/primitives/refusal.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import { ownershipOf } from '../../../src/core/state/applications/ownership.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { findTopic } from '../../../src/core/state/queries.ts';
import type { NextTopicChangePhase } from '../../../src/core/state/tier/topic-changes.ts';
import { delayedKey, SCHEDULE_SCRIPT } from '../../../src/core/streams/delayed.ts';
import { streamKey } from '../../../src/core/streams/keys.ts';
import { STALE_GENERATION } from '../../../src/core/streams/ownership-scripts.ts';
import { StreamsProcedure } from '../../../src/governance/brokers/streams/changes/procedure.ts';
import { MAINTENANCE_TIMING } from '../../../src/governance/brokers/streams/limits.ts';
import { streamMaintenance } from '../../../src/governance/brokers/streams/maintenance.ts';
import { QueueChangeDriver } from '../../../src/governance/worker/changes/driver.ts';
import { StateMirror } from '../../../src/governance/worker/mirror.ts';
import type { MirrorUpdate } from '../../../src/governance/worker/node-side/mirror-source.ts';
import { MirrorSource } from '../../../src/governance/worker/node-side/mirror-source.ts';
import { GroupMember } from '../../../src/sdk/consuming/group-member.ts';
import { CONSUMER_TIMES } from '../../../src/sdk/consuming/limits.ts';
import { STEERING_SECRET } from '../brokers/broker-tier.ts';
import type { BrokerOracle } from '../oracles/brokers/broker-oracle.ts';
import { type ConsumerOracle, type HandlerCall, isQueueKey } from '../oracles/consumers/consumer-oracle.ts';
import { generations } from '../oracles/consumers/generations.ts';
import { keyOrder } from '../oracles/consumers/key-order.ts';
import { order } from '../oracles/consumers/order.ts';
import { Outcomes } from '../oracles/consumers/outcomes.ts';
import { Retention } from '../oracles/consumers/retention.ts';
import { Life } from '../profiles/failover.ts';
import type { LifeReport, OnNote } from '../profiles/profile.ts';
import type { ClientGround } from '../redis/ground.ts';
import { modelConnections } from '../redis/model-connections.ts';
import { type AnyReply, ErrorReply } from '../redis/reply.ts';
import type { NodeEnvironment } from '../world/environment.ts';
import { demand } from '../world/violation.ts';
import { CLUSTER, ClientMachine } from './client-machine.ts';
import { type ConsumerEvent, type ConsumerPlan, changesQueues, type Handling } from './consumer-plan.ts';
import { KeyedProducer } from './keyed-producer.ts';

const TOPIC = topicName('events');
const BODY = '(body)';
const AUTHOR = { by: 'operator', wallMs: 0 } as const;
/** A leader deals no queues at first, while it waits for reports. */
const FIRST_REBALANCE_MS = 5_500;
const CONFIRM_MS = 1_000;
const LOOK_MS = 250;
/** Long handlers that fail may follow each other on one queue. */
const DRAINED_WITHIN_MS = 150_000;
/** Leases and sessions keep their times. Polling is slower than it ships, and a leaving member waits for its handlers. */
const MEMBER_TIMES = {
  blockMs: 4_000,
  refreshMs: 5_000,
  claimPauseMs: { first: 200, longest: 1_000 },
  sweepMs: 60_000,
  closeMs: 60_000,
};
const MAINTENANCE_TIMES = { roundMs: 2_000, sweepMs: 2_000, changeMs: 600 };

const MIRROR_DELAY_MS = 3;

type EventOf<Kind> = Extract<ConsumerEvent, { kind: Kind }>;
type Outage = Extract<ConsumerEvent, { when: string }>;
type Member = {
  readonly machine: ClientMachine;
  readonly sdk: GroupMember;
  readonly joined: EventOf<'join'>;
};

export class ConsumerLife {
  readonly #plan: ConsumerPlan;
  readonly #life: Life;
  readonly #outcomes: Outcomes;
  readonly #retention: Retention;
  readonly #oracles: readonly ConsumerOracle[];
  readonly #members = new Set<Member>();
  readonly #handlings = new Map<string, Handling>();
  /** The messages whose producer got the confirmations that its route asked for. */
  readonly #acknowledged: string[] = [];
  readonly #atNextDelivery: Outage[] = [];
  /** For a message with a key: the one that was acknowledged before it was sent. */
  readonly #predecessors = new Map<string, string>();
  readonly #producers: KeyedProducer[] = [];
  /** Conversations and commands that have not ended. */
  readonly #unfinished = new Set<ConsumerEvent>();
  #machines = 0;
  #outagesEndMs = 0;

  constructor(plan: ConsumerPlan, onNote?: OnNote) {
    const count = (what: string): void => this.#life.world.count(what);
    this.#plan = plan;
    this.#outcomes = new Outcomes(plan, count);
    this.#retention = new Retention(plan, count);
    const isOwed = (group: string, message: string): boolean => this.#isOwed(group, message);
    // A producer that tries again writes a message twice, so only the order of keys can be judged there.
    const inOrder = changesQueues(plan) ? keyOrder(this.#predecessors, isOwed, count) : order(isOwed, count);
    const ofOrder = plan.topic.isOrdered ? [inOrder] : [];
    this.#oracles = [generations(count), this.#outcomes, this.#retention, ...ofOrder];
    const oracle: BrokerOracle = {
      server: {
        wrote: (server, { clientName: client }, { effects = [] }) => {
          const brokerGroup = this.#life.tier.groupOf(server.host).plan.name;
          if (onNote !== undefined)
            for (const effect of effects)
              this.#life.world.note(`${client || 'upkeep'} at ${server.host.port}: ${effect.join(' ')}`);
          for (const one of this.#oracles) one.changed?.({ server, brokerGroup, client, effects });
        },
      },
    };
    const besideDriver = (environment: NodeEnvironment, ground: ClientGround) =>
      this.#startMaintenance(environment, ground);
    this.#life = new Life(plan, onNote, [], { size: plan.size, oracle, besideDriver });
  }

  async live(): Promise<LifeReport> {
    const life = this.#life;
    const { world } = life;
    await life.adoptAll();
    await this.#declare();
    await world.run(Math.max(0, FIRST_REBALANCE_MS - world.nowMs));
    for (const event of this.#plan.events) world.at(event.atMs, () => this.#perform(event));
    await life.liveThroughFaults();
    const decided = world.judge.decided.length;
    this.#atNextDelivery.length = 0;
    for (const { name } of this.#plan.consumerGroups)
      if (![...this.#members].some(({ joined }) => joined.consumerGroup === name))
        this.#join({ kind: 'join', atMs: 0, consumerGroup: name, name: 'pod-0', idc: 'idc-a', clockRate: 1 });
    await world.run(Math.max(0, this.#outagesEndMs - world.nowMs) + LOOK_MS);
    await this.#awaitNone('every send and every change of queues ends', () => [
      ...[...this.#unfinished].map(({ kind }) => kind),
      ...world.nodes.flatMap((node) => findTopic(node.loop().state(), CLUSTER, TOPIC)?.change?.phase ?? []),
    ]);
    await this.#awaitNone('every acknowledged message is handled or put aside', () => this.#owed());
    await this.#awaitNone('what all groups have acknowledged is trimmed', () => [
      ...this.#kept(),
      ...this.#owed(),
    ]);
    await this.#awaitNone('a healed tier makes progress', () =>
      world.nodes
        .filter((node) => node.status().appliedIndex < decided)
        .map(({ name }) => `${name} is behind`),
    );
    if (this.#plan.size > 1) world.count('fullTiers');
    for (const { key } of life.tier.groups)
      world.count('failovers', (life.committed.of(key)?.now.epoch ?? 1) - 1);
    return life.end();
  }

  async #awaitNone(property: string, left: () => readonly string[]): Promise<void> {
    const { world, tier } = this.#life;
    for (let waitedMs = 0; left().length > 0; waitedMs += LOOK_MS) {
      demand(waitedMs < DRAINED_WITHIN_MS, property, () =>
        [...left(), ...tier.groups.map((group) => this.#life.describe(group))].join('; '),
      );
      await world.run(LOOK_MS);
    }
  }

  #isOwed(consumerGroup: string, message: string): boolean {
    return (
      !this.#outcomes.isSettled(consumerGroup, message) &&
      !this.#retention.cameTooLate(consumerGroup, message)
    );
  }

  #owed(): string[] {
    return this.#plan.consumerGroups.flatMap(({ name }) =>
      this.#acknowledged
        .filter((message) => this.#isOwed(name, message))
        .map((message) => `${message} of ${name}`),
    );
  }

  #kept(): string[] {
    return this.#life.tier.groups.flatMap(({ key, byReplica }) => {
      const master = byReplica.get(this.#life.committed.of(key)?.now.master ?? '')?.process;
      if (master?.link.master !== null) return [`${key} has no master`];
      return [...master.data.keyspace.streams]
        .filter(([stream, { entries }]) => isQueueKey(stream) && entries.size > 0)
        .map(([stream]) => `${stream} on ${key} has entries`);
    });
  }

  #propose(command: Command, done: () => void = () => undefined): void {
    this.#life.insist({ type: 'propose', command }, done);
  }

  async #declare(): Promise<void> {
    const { queuesPerGroup, isOrdered, keepMs } = this.#plan.topic;
    const common = { cluster: CLUSTER, owner: 'simulation', labels: {} };
    const topic = {
      ...common,
      name: TOPIC,
      queues: this.#life.tier.groups.map(({ key }) => ({
        group: key,
        readQueues: queuesPerGroup,
        writeQueues: queuesPerGroup,
      })),
      permission: 'readWrite',
      order: isOrdered,
      near: 'prefer',
      attributes: {},
      source: 'declared',
      retention: { keepAcknowledgedMs: keepMs },
    } as const;
    const groups = this.#plan.consumerGroups.map(
      ({ name, isTopicDeclared, maxInFlight, batches: _, ...retry }): Command => ({
        type: 'consumerGroup.add',
        ...common,
        name: consumerGroupName(name),
        ...(isTopicDeclared && { topics: [TOPIC] }),
        retry: { ...retry, firstRetryMs: 300, longestRetryMs: 1_000 },
        maxInFlight,
      }),
    );
    const open = new Set<Command>([{ type: 'topic.add', topic }, ...groups]);
    for (const command of open) this.#propose(command, () => open.delete(command));
    await this.#awaitNone('a declaration is accepted', () => [...open].map(({ type }) => type));
  }

  #startMaintenance({ node: name, clock }: NodeEnvironment, timers: ClientGround): void {
    // The first nodes start while the world is still being made.
    timers.after(0, () => {
      const { world, tier } = this.#life;
      const node = world.node(name);
      const loop = node.loop();
      const note = (_: unknown, message: string): void => world.note(`${name} ${message}`);
      const nodeApi = {
        state: () => loop.state(),
        status: () => loop.status(clock.now()),
        isCurrent: () => loop.isCurrent(clock.now()),
      };
      const submit = (request: Parameters<typeof node.request>[0]): Promise<Result<unknown>> =>
        new Promise((resolve) =>
          node.request(request, (reply) =>
            timers.arrive(() => resolve(reply ?? refused('noLeader', 'It has ended.'))),
          ),
        );
      const source = new MirrorSource(nodeApi, clock);
      // An update is outdated by the time that the worker gets it.
      const pull = (known: number) =>
        new Promise<MirrorUpdate>((resolve) => {
          const update = source.next(known);
          timers.after(MIRROR_DELAY_MS, () => resolve(update));
        });
      const mirror = new StateMirror({ self: name, clock, pull, submit });
      const ports = {
        nodeApi: mirror,
        clock: mirror.clock,
        catalog: mirror.catalog,
        timers,
        logger: { warn: note },
        settings: { steeringSecret: STEERING_SECRET, tls: null },
        timing: { ...MAINTENANCE_TIMING, ...MAINTENANCE_TIMES },
        openConnection: modelConnections(timers, tier.servers, name),
      };
      const maintenance = streamMaintenance({
        ...ports,
        applications: () => ownershipOf([]),
        onBug: (error) => world.fail(error),
      });
      const driver = new QueueChangeDriver({
        ...ports,
        mirror,
        procedures: { streams: new StreamsProcedure(ports) },
        onBug: (error) => world.fail(error),
        propose: (command) => {
          if (command.type === 'queueChange.advance') this.#reached(command.to);
          return submit({ type: 'propose', command, untilApplied: true });
        },
      });
      const tick = async (): Promise<void> => {
        if ([nodeApi, mirror].some((one) => one.status().role === 'leader')) await mirror.refresh();
        maintenance.tick();
        await driver.tick();
        timers.after(MAINTENANCE_TIMES.roundMs, () => void tick());
      };
      timers.after(MAINTENANCE_TIMES.roundMs, () => void tick());
    });
  }

  #perform(event: ConsumerEvent): void {
    if (event.kind === 'send') this.#send(event).catch((error) => this.#life.world.fail(error));
    else if (event.kind === 'converse') this.#converse(event).catch((error) => this.#life.world.fail(error));
    else if (event.kind === 'cutProducerFromTier') this.#producer(0).machine.cutOff(event.forMs, false);
    else if (event.kind === 'changeQueues' || event.kind === 'abortChange') this.#changeQueues(event);
    else if (event.kind === 'join') this.#join(event);
    else if ('when' in event && event.when === 'atDelivery') this.#atNextDelivery.push(event);
    else {
      const member = [...this.#members][event.member % this.#members.size];
      if (member !== undefined) this.#strike(event, member);
    }
  }

  #strike(event: Extract<ConsumerEvent, { member: number }>, member: Member): void {
    const { world } = this.#life;
    const { machine, sdk } = member;
    world.count(event.kind);
    world.note(`${machine.name}: ${JSON.stringify(event)}`);
    if ('forMs' in event) this.#outagesEndMs = Math.max(this.#outagesEndMs, world.nowMs + event.forMs);
    else this.#members.delete(member);
    switch (event.kind) {
      case 'leave':
        machine.run('signals', () => void sdk.close().then(() => machine.end()));
        return;
      case 'crashMember':
        machine.end();
        return;
      case 'stopMember':
      case 'suspendMember':
        machine.stall(event.forMs, event.kind === 'stopMember');
        return;
      case 'cutMember':
      case 'cutFromTier':
        machine.cutOff(event.forMs, event.kind === 'cutMember');
        return;
      case 'pauseConsumers':
        this.#pause(event, member);
        return;
      default:
        unreachable(event);
    }
  }

  #pause({ scope: kind, forMs }: EventOf<'pauseConsumers'>, { machine, joined }: Member): void {
    const scopes = {
      group: { kind: 'group' },
      idc: { kind: 'idc', idc: machine.idc },
      member: { kind: 'member', member: joined.name },
    } as const;
    const change = {
      ...AUTHOR,
      cluster: CLUSTER,
      name: consumerGroupName(joined.consumerGroup),
      scope: scopes[kind],
    };
    this.#propose({ type: 'consumerGroup.pause', ...change, reason: 'deployment' }, () =>
      this.#life.world.at(forMs, () => this.#propose({ type: 'consumerGroup.resume', ...change })),
    );
  }

  #newMachine(role: string, idc: string, clockRate: number): ClientMachine {
    this.#machines += 1;
    return new ClientMachine(this.#life, `${role}-${this.#machines}`, siteName(idc), clockRate);
  }

  /** Faults that wait for this step of a change strike now, or a little later. */
  #reached(step: NextTopicChangePhase): void {
    const { world, strikes, tier } = this.#life;
    world.count(`queues.${step}`);
    world.note(`the change of queues goes on: ${step}`);
    const group = must(tier.groups[Math.floor(world.nowMs) % tier.groups.length], 'a broker group');
    if (step !== 'reversed') strikes.happened(`queues.${step}`, group.key);
  }

  #changeQueues(event: EventOf<'changeQueues' | 'abortChange'>): void {
    const named = { cluster: CLUSTER, name: TOPIC, ...AUTHOR };
    if (event.kind === 'abortChange') {
      const command = { type: 'queueChange.abort', ...named } as const;
      this.#life.insist(
        { type: 'propose', command },
        () => this.#life.world.count('abortChange'),
        () => true,
      );
      return;
    }
    const to = this.#life.tier.groups
      .map(({ key }, at) => ({
        group: key,
        readQueues: event.counts[at] ?? 0,
        writeQueues: event.counts[at] ?? 0,
      }))
      .filter(({ readQueues }) => readQueues > 0);
    this.#unfinished.add(event);
    this.#propose({ type: 'queueChange.begin', ...named, to }, () => {
      this.#unfinished.delete(event);
      this.#reached('preparing');
    });
  }

  #producer(number: number): KeyedProducer {
    const idc = this.#plan.size > 1 && number > 0 ? 'idc-b' : 'idc-a';
    this.#producers[number] ??= new KeyedProducer(this.#newMachine('producer', idc, 1), TOPIC, (what) =>
      this.#life.world.count(what),
    );
    return this.#producers[number];
  }

  async #converse(event: EventOf<'converse'>): Promise<void> {
    const { key } = event;
    this.#unfinished.add(event);
    for (const [at, { producer: number, pauseMs, delayMs, ...handling }] of event.messages.entries()) {
      const id = `${key}${at + 1}`;
      const producer = this.#producer(number);
      await producer.pause(pauseMs);
      this.#handlings.set(id, handling);
      if (at > 0) this.#predecessors.set(id, `${key}${at}`);
      await producer.send({ key, delayMs, fields: ['id', id, 'born', '0', 'body', BODY, 'key', key] });
      this.#acknowledged.push(id);
      this.#life.world.count(delayMs === 0 ? 'sent' : 'sentDelayed');
    }
    this.#unfinished.delete(event);
  }

  /** Writes and waits as a producer does, once. */
  async #send({ queue, delayMs, messages }: EventOf<'send'>): Promise<void> {
    const { world } = this.#life;
    const machine = this.#newMachine('producer', this.#plan.size > 1 && queue % 4 > 1 ? 'idc-b' : 'idc-a', 1);
    let route = await machine.tier.route(TOPIC);
    for (let asked = 1; !route.ok && asked < world.nodes.length; asked += 1)
      route = await machine.tier.route(TOPIC);
    const { master, write } = (route.ok && route.value.groups.find(({ writable }) => writable)) || {};
    if (!master || !write) return;
    const opened = await machine.openLink({
      address: master.address,
      username: write.user,
      name: machine.name,
    });
    if (opened.kind !== 'answered') return;
    const key = streamKey(CLUSTER, TOPIC, queue % this.#plan.topic.queuesPerGroup);
    const command =
      delayMs === 0 ? ['XADD', key, '*'] : ['EVAL', SCHEDULE_SCRIPT, 1, delayedKey(CLUSTER), delayMs, key];
    const writes = messages.map(async (handling) => {
      const id = `m${this.#handlings.size + 1}`;
      this.#handlings.set(id, handling);
      const added = await opened.value.call([...command, 'id', id, 'born', 0, 'body', BODY]);
      return added.kind === 'answered' ? [id] : [];
    });
    const confirmed = await opened.value.call(['WAIT', write.waitCount, CONFIRM_MS]);
    const ids = (await Promise.all(writes)).flat();
    machine.end();
    if (confirmed.kind !== 'answered' || Number(confirmed.value) < write.waitCount) return;
    this.#acknowledged.push(...ids);
    world.count(delayMs === 0 ? 'sent' : 'sentDelayed', ids.length);
  }

  #join(joined: EventOf<'join'>): void {
    const { world } = this.#life;
    const { consumerGroup, name, idc, clockRate } = joined;
    const machine = this.#newMachine(consumerGroup, idc, clockRate);
    const sdk = new GroupMember(
      {
        cluster: CLUSTER,
        idc,
        topics: [TOPIC],
        consumerGroup,
        member: name,
        application: 'simulation',
        startFrom: 'earliest',
        times: MEMBER_TIMES,
        maxBatchSize: 1,
        ...this.#plan.consumerGroups.find((group) => group.name === consumerGroup)?.batches,
        batchHandler: (batch) =>
          this.#handle(
            machine,
            batch.map((delivery) => ({ client: machine.name, consumerGroup, delivery, batch })),
          ),
        onEvent: (event) => world.note(`${machine.name} ${JSON.stringify(event)}`),
      },
      machine,
    );
    const member = { machine, sdk, joined };
    machine.onReply = (reply) => this.#noteReply(member, reply);
    this.#members.add(member);
    world.count('join');
    machine.run('signals', () => sdk.start());
  }

  #noteReply(member: Member, reply: AnyReply): void {
    if (reply instanceof ErrorReply && reply.message.startsWith(STALE_GENERATION))
      this.#life.world.count('oldGenerationsRefused');
    const isDelivery =
      Array.isArray(reply) && reply.some((part) => typeof part === 'string' && part.includes(BODY));
    const outage = isDelivery ? this.#atNextDelivery.shift() : undefined;
    if (outage !== undefined) this.#strike(outage, member);
  }

  /** A batch takes as long as its slowest message, and fails if any of its messages is planned to. */
  async #handle(machine: ClientMachine, calls: readonly HandlerCall[]): Promise<void> {
    const { world } = this.#life;
    const planOf = ({ delivery }: HandlerCall) =>
      must(this.#handlings.get(delivery.id), 'a delivered message was sent');
    for (const call of calls) {
      const { id, attempt, generation } = call.delivery;
      world.note(`${machine.name} begins ${id}, attempt ${attempt}, generation ${generation}`);
      this.#tell((oracle) => oracle.began?.(call));
    }
    const takesMs = Math.max(...calls.map((call) => planOf(call).takesMs));
    if (takesMs > 0) await new Promise<void>((resolve) => machine.time.after(takesMs, resolve));
    const hasSucceeded = calls.every(
      (call) => this.#outcomes.of(call.consumerGroup, call.delivery.id).failed >= planOf(call).failures,
    );
    for (const call of calls) this.#tell((oracle) => oracle.ended?.(call, hasSucceeded));
    world.count(hasSucceeded ? 'handled' : 'handlerFailed', calls.length);
    if (calls.length > 1) world.count(hasSucceeded ? 'batchesHandled' : 'batchesFailed');
    if (takesMs > CONSUMER_TIMES.leaseMs) world.count('longHandlers');
    if (!hasSucceeded) throw new Error('as planned');
    world.note(`${machine.name} has handled ${calls.map(({ delivery }) => delivery.id).join(', ')}`);
  }

  /** The SDK would take a violation for a failure of the handler. */
  #tell(news: (oracle: ConsumerOracle) => void): void {
    try {
      this.#oracles.forEach(news);
    } catch (error) {
      this.#life.world.fail(error);
    }
  }
}
