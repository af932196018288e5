/**
 * Clients that work on a few keys and note what they did. Each asks one node, so that a node is asked also while it is
 * cut off. There are keys of two kinds. Topics are created, removed and read by one linearizable question. Key-values are
 * set and removed, and read behind a read barrier: a linearizable question first, and then the value of the same process.
 */
import type { SeededRandom } from '../../src/core/primitives/seeded-random.ts';
import { type AdminAnswer, AdminClient, type AdminFailure } from '../../src/sdk/admin-client.ts';
import { eventually } from '../support/eventually.ts';
import { TOPIC } from '../support/ground.ts';
import type { Tier, TierNode } from '../support/tier.ts';
import { type Action, firstUnexplained, type Moment, type Outcome, type Recorded } from './history.ts';

/** The broker group that all topics are on. */
export const GROUP = 'orders';

const KEY_KINDS = ['topic', 'keyValue'] as const;
type KeyKind = (typeof KEY_KINDS)[number];

const KEYS_OF_A_KIND = 2;
const CLIENTS_PER_NODE = 2;
/** Shorter than most elections: who gives up by then never learns what became of a change. */
const ANSWER_WITHIN_MS = 1_000;
const THINKING_MS = 10;
/** Who is told that nobody leads asks again soon: a leader that answers too early does so in its first moments. */
const THINKING_WITHOUT_LEADER_MS = 2;
/** Shares of all operations; the rest removes. */
const READS = 0.6;
const READS_AND_WRITES = 0.85;
/** The checker follows all outcomes that are possible, which doubles with each one that is unknown. */
const MOST_UNKNOWN = 6;
/** Of one key; the next one begins then. It is longer than a fault lasts, for what was written before has to be there after. */
const MOST_OPERATIONS = 1_500;
/** Kept to be shown. */
const MOST_BUGS = 10;
/** A topic holds its value in two counts of queues. */
const QUEUE_COUNTS = 1_024;

const pause = (ms: number): Promise<void> => new Promise((done) => setTimeout(done, ms));

type Key = {
  readonly kind: KeyKind;
  readonly name: string;
  readonly history: Recorded[];
  /** Operations that told or changed something, or may have. */
  telling: number;
  unknown: number;
};

/** Codes that say that nothing was changed. */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set(['noLeader', 'overloaded']);
/** Codes that leave open what became of a change. */
const UNKNOWN: ReadonlySet<string> = new Set(['notLeader', 'timedOut', 'internalError']);

function outcomeOfFailure(failure: AdminFailure): Outcome {
  switch (failure.kind) {
    case 'unreachable':
      return { kind: 'withoutEffect', why: failure.details.join(', ') };
    case 'outcomeUnknown':
      return { kind: 'unknown', why: failure.detail };
    case 'refused': {
      const { code, message } = failure.refusal;
      if (WITHOUT_EFFECT.has(code)) return { kind: 'withoutEffect', why: code };
      if (UNKNOWN.has(code)) return { kind: 'unknown', why: code };
      throw new Error(`${failure.node} refuses what it has to accept: ${code}, ${message}`);
    }
  }
}

const refusalCode = (answer: AdminAnswer<unknown>): string | null =>
  !answer.ok && answer.failure.kind === 'refused' ? answer.failure.refusal.code : null;

/** `unmet` is the code that says that the condition of the change did not hold; null where it has none. */
function outcomeOfChange(answer: AdminAnswer<unknown>, unmet: string | null): Outcome {
  if (answer.ok) return { kind: 'changed' };
  const isUnmet = unmet !== null && refusalCode(answer) === unmet;
  return isUnmet ? { kind: 'conditionUnmet' } : outcomeOfFailure(answer.failure);
}

function outcomeOfRead<Value>(
  answer: AdminAnswer<Value>,
  absent: string,
  textOf: (value: Value) => string,
): Outcome {
  if (answer.ok) return { kind: 'value', value: textOf(answer.value) };
  if (refusalCode(answer) === absent) return { kind: 'value', value: null };
  const outcome = outcomeOfFailure(answer.failure);
  return outcome.kind === 'unknown' ? { ...outcome, kind: 'withoutEffect' } : outcome;
}

const queuesText = (readQueues: number, writeQueues: number): string => `${readQueues}+${writeQueues}`;

async function topicOperation(admin: AdminClient, topic: string, action: Action): Promise<Outcome> {
  switch (action.kind) {
    case 'set':
      throw new Error('a topic can be created and removed, but not be set');
    case 'create': {
      const [readQueues = 0, writeQueues = 0] = action.value.split('+').map(Number);
      const body = { name: topic, queues: [{ group: GROUP, readQueues, writeQueues }] };
      return outcomeOfChange(await admin.call('topicAdd', { body }), 'duplicateName');
    }
    case 'remove':
      return outcomeOfChange(await admin.call('topicRemove', { parameters: { topic } }), 'unknownTopic');
    case 'read': {
      const route = await admin.call('route', {
        parameters: { topic },
        query: { consistency: 'linearizable' },
      });
      return outcomeOfRead(route, 'unknownTopic', ({ groups: [group] }) =>
        queuesText(group?.readQueues ?? 0, group?.writeQueues ?? 0),
      );
    }
  }
}

async function keyValueOperation(
  admin: AdminClient,
  node: TierNode,
  key: string,
  action: Action,
): Promise<Outcome> {
  switch (action.kind) {
    case 'create':
      throw new Error('a value can be set and removed, but not be created');
    case 'set':
      return outcomeOfChange(await admin.call('keyValueSet', { body: { key, value: action.value } }), null);
    case 'remove':
      return outcomeOfChange(await admin.call('keyValueRemove', { parameters: { key } }), 'unknownKey');
    case 'read': {
      const pid = node.pid();
      const barrier = await admin.call('route', {
        parameters: { topic: TOPIC },
        query: { consistency: 'linearizable' },
      });
      // A node that knows no topic yet has answered all the same, and is taken at its word.
      if (!barrier.ok && refusalCode(barrier) !== 'unknownTopic') return outcomeOfRead(barrier, '', () => '');
      const answer = await admin.call('keyValueGet', { parameters: { key } });
      // A process that was started since then has passed no barrier.
      if (node.pid() !== pid) return { kind: 'withoutEffect', why: 'the node was started again' };
      return outcomeOfRead(answer, 'unknownKey', ({ value }) => value);
    }
  }
}

export type OperationCounts = Record<Outcome['kind'], number>;

export class Clients {
  /** By kind of key and action, such as `topic create`. */
  readonly counts = new Map<string, OperationCounts>();
  /** Answers that no node may ever give. */
  readonly bugs: string[] = [];
  readonly #tier: Tier;
  readonly #random: SeededRandom;
  readonly #startedMs = performance.now();
  readonly #keys: Key[] = [];
  /** Those that nobody begins anything on any more. */
  #formerKeys: Key[] = [];
  readonly #working: Promise<void>[];
  #isOver = false;
  #isQuiet = false;
  #underWay = 0;
  #places = 0;
  #values = 0;
  #names = 0;
  #changes = 0;
  #lastChangeMs = 0;
  #longestWithoutChangeMs = 0;
  #succeeded = 0;

  constructor(tier: Tier, random: SeededRandom) {
    this.#tier = tier;
    this.#random = random;
    for (const kind of KEY_KINDS)
      for (let nth = 0; nth < KEYS_OF_A_KIND; nth += 1) this.#keys.push(this.#newKey(kind));
    this.#working = tier.nodes.flatMap((node) =>
      Array.from({ length: CLIENTS_PER_NODE }, (_, nth) => this.#work(node, `client-${nth + 1}`)),
    );
  }

  /** Operations that were answered as asked for. */
  get succeeded(): number {
    return this.#succeeded;
  }

  get changes(): number {
    return this.#changes;
  }

  nowMs(): number {
    return performance.now() - this.#startedMs;
  }

  /** The longest time without a successful change since this was asked last. */
  takeLongestWithoutChangeMs(): number {
    const longest = Math.max(this.#longestWithoutChangeMs, this.nowMs() - this.#lastChangeMs);
    this.#longestWithoutChangeMs = 0;
    return longest;
  }

  /** The history of a key that cannot be explained; null while there is none. */
  judge(): readonly Recorded[] | null {
    for (const { history } of [...this.#keys, ...this.#formerKeys])
      if (firstUnexplained(history) !== null) return history;
    this.#formerKeys = this.#formerKeys.filter(({ history }) => history.some(({ ended }) => ended === null));
    for (const [position, key] of this.#keys.entries()) {
      if (key.unknown < MOST_UNKNOWN && key.telling < MOST_OPERATIONS) continue;
      this.#formerKeys.push(key);
      this.#keys[position] = this.#newKey(key.kind);
    }
    return null;
  }

  /** Nothing is under way while `act` runs. */
  async quietly(act: () => Promise<void>): Promise<void> {
    this.#isQuiet = true;
    try {
      await eventually('every client has its answer', () => this.#underWay === 0);
      await act();
    } finally {
      this.#isQuiet = false;
    }
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#working);
  }

  #newKey(kind: KeyKind): Key {
    this.#names += 1;
    return { kind, name: `${kind}-${this.#names}`, history: [], telling: 0, unknown: 0 };
  }

  #moment(): Moment {
    this.#places += 1;
    return { place: this.#places, atMs: this.nowMs() };
  }

  async #work(node: TierNode, client: string): Promise<void> {
    const admin = new AdminClient({
      nodes: [node.httpUrl],
      token: this.#tier.token,
      timeoutMs: ANSWER_WITHIN_MS,
    });
    while (!this.#isOver) {
      const key = this.#keys[this.#random.integer(0, this.#keys.length)];
      if (key === undefined) throw new Error('there is a key of each kind');
      if (this.#isQuiet) {
        await pause(THINKING_WITHOUT_LEADER_MS);
        continue;
      }
      this.#underWay += 1;
      const outcome = await this.#operate(admin, node, client, key);
      this.#underWay -= 1;
      const isWithoutLeader = outcome.kind === 'withoutEffect' && outcome.why === 'noLeader';
      await pause(isWithoutLeader ? THINKING_WITHOUT_LEADER_MS : THINKING_MS);
    }
  }

  async #operate(admin: AdminClient, node: TierNode, client: string, key: Key): Promise<Outcome> {
    const action = this.#nextAction(key);
    const recorded: Recorded = {
      key: key.name,
      node: node.name,
      client,
      action,
      begun: this.#moment(),
      ended: null,
    };
    key.history.push(recorded);
    let outcome: Outcome;
    try {
      outcome =
        key.kind === 'topic'
          ? await topicOperation(admin, key.name, action)
          : await keyValueOperation(admin, node, key.name, action);
    } catch (error) {
      outcome = { kind: 'unknown', why: String(error) };
      this.#noteBug(String(error));
    }
    if ('why' in outcome && outcome.why === 'internalError') this.#noteBug(`${node.name}: internalError`);
    recorded.ended = { moment: this.#moment(), outcome };
    this.#count(key, action, outcome, recorded.ended.moment.atMs);
    return outcome;
  }

  #noteBug(what: string): void {
    if (this.bugs.length < MOST_BUGS) this.bugs.push(what);
  }

  #count(key: Key, action: Action, outcome: Outcome, atMs: number): void {
    const name = `${key.kind} ${action.kind}`;
    const counts = this.counts.get(name) ?? {
      changed: 0,
      value: 0,
      conditionUnmet: 0,
      withoutEffect: 0,
      unknown: 0,
    };
    counts[outcome.kind] += 1;
    this.counts.set(name, counts);
    if (outcome.kind !== 'withoutEffect') key.telling += 1;
    if (outcome.kind === 'unknown') key.unknown += 1;
    if (outcome.kind === 'changed' || outcome.kind === 'value') this.#succeeded += 1;
    if (outcome.kind !== 'changed') return;
    this.#changes += 1;
    this.#longestWithoutChangeMs = Math.max(this.#longestWithoutChangeMs, atMs - this.#lastChangeMs);
    this.#lastChangeMs = atMs;
  }

  #nextAction({ kind, unknown }: Key): Action {
    const chance = this.#random.next();
    if (chance < READS || unknown >= MOST_UNKNOWN) return { kind: 'read' };
    if (kind === 'keyValue')
      return chance < READS_AND_WRITES ? { kind: 'set', value: this.#nextValue() } : { kind: 'remove' };
    return chance < READS_AND_WRITES ? { kind: 'create', value: this.#nextValue() } : { kind: 'remove' };
  }

  /** Each value is written once, so that a read tells which write it saw. */
  #nextValue(): string {
    const value = this.#values;
    this.#values += 1;
    return queuesText(1 + (value % QUEUE_COUNTS), 1 + (Math.floor(value / QUEUE_COUNTS) % QUEUE_COUNTS));
  }
}
