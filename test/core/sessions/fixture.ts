/** A registry on virtual time, and clients that behave as the SDK does with and without sessions. */
import assert from 'node:assert/strict';
import type { ClientReply } from '../../../src/core/leader/requests.ts';
import type { ClientList, ListedMember, SessionRequest } from '../../../src/core/leader/session-requests.ts';
import {
  clusterName,
  consumerGroupName,
  memberId,
  siteName,
  topicName,
} from '../../../src/core/primitives/identifiers.ts';
import type { Instant } from '../../../src/core/primitives/instant.ts';
import type { Refusal } from '../../../src/core/primitives/refusal.ts';
import { allocateByIdc, queuesToAllocate } from '../../../src/core/routing/allocate.ts';
import { SessionRegistry } from '../../../src/core/sessions/registry.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { Topic } from '../../../src/core/state/state.ts';
import {
  ALLOCATION_RULE,
  type ConsumerReport,
  type QueueSet,
  type SessionAssignment,
  type SessionReport,
} from '../../../src/core/streams/session-messages.ts';
import { fakeNode, keyOf, must } from '../../http/fake-node.ts';

export const cluster = clusterName('default');
export const AUTHOR = { by: 'token-1', wallMs: 1 };
export const BILLING = { cluster, name: consumerGroupName('billing') };
export const DECLARE_BILLING: Command = { type: 'consumerGroup.add', ...BILLING, owner: '', labels: {} };

/** With so many queues in IDC A and in IDC B. */
export function topicAdd(
  name: string,
  [inA, inB]: readonly [number, number],
  more: Partial<Topic> = {},
): Command {
  const queues = Object.entries({ 'orders-a': inA, 'orders-b': inB })
    .filter(([, count]) => count > 0)
    .map(([group, count]) => ({ group: keyOf(group), readQueues: count, writeQueues: count }));
  const usual = {
    permission: 'readWrite',
    order: false,
    near: 'prefer',
    source: 'declared',
    owner: '',
  } as const;
  return {
    type: 'topic.add',
    topic: { cluster, name: topicName(name), queues, attributes: {}, labels: {}, ...usual, ...more },
  };
}

export const reportOf = (
  session: string,
  more: Partial<SessionReport> = {},
  consumer: Partial<ConsumerReport> = {},
): SessionReport => ({
  session,
  sequence: 1,
  application: 'shop',
  version: '1.0.0',
  idc: 'idc-a',
  topics: ['orders'],
  consumer: {
    consumerGroup: 'billing',
    member: session,
    allocationRule: ALLOCATION_RULE,
    assigned: [],
    held: [],
    runningHandlers: 0,
    ...consumer,
  },
  measures: { succeeded: 0, failed: 0, retried: 0, deadLetters: 0, durationMs: [], sizeBytes: [] },
  ordersSeen: null,
  holdMs: 0,
  isLeaving: false,
  ...more,
});

export const namesOf = (sets: readonly QueueSet[]): string[] =>
  sets.flatMap(({ topic, group, queues }) => queues.map((queue) => `${topic} ${group} ${queue}`));

export class World {
  readonly node = fakeNode();
  readonly clients = new Set<Reporter | Poller>();
  readonly registry: SessionRegistry;
  now: Instant = { monotonicMs: 0, wallMs: 0 };
  readonly #waiting = new Map<number, (reply: ClientReply) => void>();
  #requests = 0;

  /** Has topic `orders` with four queues in each IDC, and a leader that is ready to rebalance. */
  constructor() {
    this.registry = new SessionRegistry({
      state: this.node.state,
      leads: () => true,
      emit: (effect) => {
        assert.ok(effect.kind === 'reply' && effect.requester.kind === 'local');
        const onReply = this.#waiting.get(effect.requester.requestId) ?? assert.fail('answered twice');
        this.#waiting.delete(effect.requester.requestId);
        onReply(effect.reply);
      },
    });
    this.run(4_100);
  }

  apply(command: Command): void {
    must(this.node.apply(command));
    this.registry.applied(command, this.node.store.appliedIndex);
  }

  send(request: SessionRequest, onReply: (reply: ClientReply) => void): void {
    this.#requests += 1;
    this.#waiting.set(this.#requests, onReply);
    this.registry.request({ kind: 'local', requestId: this.#requests }, request, this.now);
  }

  /** Lets time pass until the answer comes. */
  ask(request: SessionRequest): ClientReply {
    const replies: ClientReply[] = [];
    this.send(request, (reply) => replies.push(reply));
    for (let tick = 0; replies.length === 0 && tick < 300; tick += 1) this.run(10);
    return replies[0] ?? assert.fail('no answer');
  }

  /** The code of the refusal, or `ok`. */
  report(report: SessionReport): string {
    const reply = this.ask({ type: 'clientSession', cluster, report });
    return reply.ok ? 'ok' : reply.refusal.code;
  }

  list(): ClientList {
    const reply = this.ask({ type: 'clientList', cluster: null, consumerGroup: null });
    assert.ok(reply.ok && reply.value.kind === 'clientList');
    return reply.value.list;
  }

  /** Fails as soon as a consumer without a session shares a queue with anybody. */
  run(forMs: number): void {
    for (let passedMs = 0; passedMs < forMs; passedMs += 10) {
      this.now = { monotonicMs: this.now.monotonicMs + 10, wallMs: this.now.wallMs + 10 };
      for (const client of this.clients) client.step(this);
      this.registry.tick(this.now);
      for (const one of this.clients) {
        if (!(one instanceof Poller)) continue;
        const twice = [...this.clients].some(
          (other) => other !== one && other.reads.some((queue) => one.reads.includes(queue)),
        );
        if (twice) assert.fail(`a queue of ${one.member} is read twice at ${this.now.monotonicMs}`);
      }
    }
  }

  join(session: string, more: Partial<SessionReport> = {}, consumer: Partial<ConsumerReport> = {}): Reporter {
    const client = new Reporter(reportOf(session, more, consumer));
    this.clients.add(client);
    return client;
  }

  poll(member: string, listed: readonly string[] = [member], idc = 'idc-a'): Poller {
    const client = new Poller(
      member,
      listed.map((name) => ({ member: name, idc })),
    );
    this.clients.add(client);
    return client;
  }

  /** How many queues each client reads. */
  counts(): number[] {
    return [...this.clients].map(({ reads }) => reads.length);
  }
}

class Reporter {
  report: SessionReport;
  orders: SessionAssignment | null = null;
  refusal: Refusal | null = null;
  answers = 0;
  /** A handler runs, so it gives no queue back. */
  isBusy = false;
  reads: readonly string[] = [];
  #isWaiting = false;

  constructor(report: SessionReport) {
    this.report = report;
  }

  step(world: World): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    const { consumer, sequence } = this.report;
    const assigned = this.orders?.consumer?.queues ?? consumer?.assigned ?? [];
    const held = this.isBusy ? (consumer?.held ?? []) : assigned;
    this.reads = namesOf(held);
    this.report = {
      ...this.report,
      sequence: sequence + 1,
      holdMs: 1_500,
      ordersSeen: this.orders?.orders ?? null,
      consumer: consumer && { ...consumer, assigned, held, runningHandlers: Number(this.isBusy) },
    };
    world.send({ type: 'clientSession', cluster, report: this.report }, (reply) => {
      this.#isWaiting = false;
      this.answers += 1;
      this.refusal = reply.ok ? null : reply.refusal;
      if (reply.ok && reply.value.kind === 'sessionOrders') this.orders = reply.value.orders;
    });
  }
}

/** As released: polls every 2 s, gives up after 1.5 s, and goes on reading after a refusal. A read blocks for 1 s. */
class Poller {
  readonly member: string;
  refusal: Refusal | null = null;
  reads: readonly string[] = [];
  readonly #members: readonly ListedMember[];
  #told = { queues: [] as readonly string[], atMs: 0 };
  #nextMs = 0;
  #polls = 0;

  constructor(member: string, members: readonly ListedMember[]) {
    this.member = member;
    this.#members = members;
  }

  step(world: World): void {
    if (world.now.monotonicMs >= this.#told.atMs + 1_000) this.reads = this.#told.queues;
    if (world.now.monotonicMs < this.#nextMs) return;
    this.#nextMs = world.now.monotonicMs + 1_500;
    this.#polls += 1;
    const poll = this.#polls;
    world.send(pollOf(this.#members), (reply) => {
      if (poll !== this.#polls) return;
      this.refusal = reply.ok ? null : reply.refusal;
      this.#nextMs = world.now.monotonicMs + (reply.ok ? 2_000 : 300);
      if (!reply.ok || reply.value.kind !== 'polledShares') return;
      const { shares } = reply.value;
      const queues =
        shares === null
          ? this.#preview(world)
          : namesOf(shares.find(({ member }) => member === this.member)?.queues ?? []);
      this.#told = { queues, atMs: world.now.monotonicMs };
      this.reads = [...new Set([...this.reads, ...queues])];
    });
  }

  #preview({ node: { store } }: World): string[] {
    const { assignments } = allocateByIdc({
      queues: queuesToAllocate(store, store.topics.get('default/orders') ?? assert.fail()),
      members: this.#members.map(({ member, idc }) => ({
        member: memberId(member),
        idc: siteName(idc ?? ''),
      })),
    });
    const own = assignments.find(({ member }) => member === this.member)?.queues ?? [];
    return own.map(({ group, queue }) => `orders ${group} ${queue}`);
  }
}

export const pollOf = (members: readonly ListedMember[]): SessionRequest => ({
  type: 'allocationPoll',
  cluster,
  consumerGroup: 'billing',
  topic: 'orders',
  members,
});
