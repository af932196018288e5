/**
 * Limits the size of the replicated state, in encoded bytes. Each kind of data has its own share of this budget, so
 * that none can starve another. A command that adds data is applied, measured, and rolled back if it grew a share
 * beyond its limit. Every node does so at the same log index and gets the same result, because the count depends
 * only on the content. The same journal rolls back a refused transaction.
 *
 * All nodes must refuse alike, so any change to a limit or to the counting needs a new feature level.
 */
import { LIMITS, STATE_SHARES, type StateShare } from '../primitives/limits.ts';
import { type Result, refused } from '../primitives/refusal.ts';
import { type Steps, VALUE_WORK_BYTES } from '../primitives/steps.ts';
import { checkCommittedNames } from './broker-names/collisions.ts';
import { applyRule, type Command, type CommandType } from './command.ts';
import { ignoredBudget, keptRefusedChange } from './earlier/rules.ts';
import { type Change, recordingStore } from './journal.ts';
import { FIELD_NAMES, type FieldName, fieldNamed, type MutableMetadata } from './state.ts';
import type { References } from './state-field.ts';

/** An upper bound for the snapshot bytes of all field names, and of the fields that the budget does not count. */
const FRAME_BYTES = 8 * 1024;

/** The share of the byte budget that each state field counts towards. Null for single values of a few bytes. */
const SHARE_OF: Readonly<Record<FieldName, StateShare | null>> = {
  groups: 'groupBytes',
  releases: 'groupBytes',
  drills: 'groupBytes',
  drillMoves: 'groupBytes',
  evacuatedFrom: 'groupBytes',
  evacuatedSets: 'groupBytes',
  returnRules: 'groupBytes',
  reportRows: 'groupBytes',
  topics: 'topicBytes',
  consumerGroups: 'topicBytes',
  applications: 'topicBytes',
  orphanedTopics: 'topicBytes',
  serviceHosts: 'topicBytes',
  lanes: 'groupBytes',
  externalClusters: 'groupBytes',
  settledLetters: 'topicBytes',
  requests: 'topicBytes',
  silences: 'topicBytes',
  notices: 'topicBytes',
  brokerSets: 'rocketmqBrokerBytes',
  registrations: 'rocketmqBrokerBytes',
  namedSets: 'rocketmqBrokerBytes',
  inheritedHosts: 'rocketmqBrokerBytes',
  topicQueues: 'rocketmqTopicBytes',
  topicNears: 'rocketmqTopicBytes',
  declaredTopics: 'topicBytes',
  rocketmqQueueChanges: 'topicBytes',
  topicRemovals: 'rocketmqTopicBytes',
  orderedTopics: 'rocketmqTopicBytes',
  staticTopics: 'staticTopicBytes',
  keyValues: 'keyValueBytes',
  namespaces: 'keyValueBytes',
  history: 'historyBytes',
  brokerSetHistory: 'historyBytes',
  changes: 'historyBytes',
  reports: 'historyBytes',
  sites: 'tierBytes',
  members: 'tierBytes',
  joined: 'tierBytes',
  tokens: 'tierBytes',
  stops: 'tierBytes',
  idcStates: 'tierBytes',
  schedules: 'tierBytes',
  tierId: null,
  refusesUndeclared: null,
  requiresApplication: null,
  requiresApproval: null,
  enforcesGrants: null,
  brokersRevision: null,
  featureLevel: null,
  restoredEpoch: null,
  predecessors: null,
  successor: null,
  behaviourFlags: null,
  appliedIndex: null,
  appliedTerm: null,
};

/**
 * The lists that lose their oldest entries when the history exceeds `historyBytes`. The longest in bytes is trimmed
 * first, so the newest drill report is never dropped: it is small, because its rows are stored in `reportRows`.
 */
const HISTORIES = ['history', 'brokerSetHistory', 'changes', 'reports'] as const;

/**
 * The commands that add data. Only these are refused for their size, so with a full state pollux still fails over,
 * runs drills, admits nodes and replaces tokens. What the other commands add is bounded by counts.
 */
const ADDING: ReadonlySet<CommandType> = new Set([
  'group.add',
  'group.setAccess',
  'group.learnUsers',
  'group.noteLostUsers',
  'group.align',
  'replica.add',
  'topic.add',
  'topic.set',
  'queueChange.begin',
  'consumerGroup.add',
  'consumerGroup.set',
  'consumerGroup.pause',
  'application.set',
  // A transaction also has to be listed for its rollback, because only these commands are journaled.
  'application.transaction',
  'silence.add',
  'notice.queue',
  'tier.raiseLevel',
  'reader.set',
  'reader.noteOrigin',
  'automatic.stop',
  'schedule.set',
  'keyValue.set',
  'naming.putKeyValue',
  'naming.putTopic',
  'naming.setTopicNear',
  'rocketmqTopic.add',
  'rocketmqTopic.set',
  'rocketmqQueueChange.begin',
  'rocketmqTopic.noteOrdered',
  'rocketmqTopic.addSettled',
  'externalCluster.addSettled',
  'registration.set',
  'registration.putTopics',
  'brokerSet.applyId',
  'brokerSet.registerBroker',
  'brokerSet.inheritHost',
  'restore.brokerSet',
]);

/** A group's policy has to stay changeable in a full state, but its owner and labels are data. */
const addsData = (command: Command): boolean =>
  ADDING.has(command.type) ||
  (command.type === 'group.set' && (command.owner ?? command.labels) !== undefined);

/** The wording of the refusal for each full share of the budget. A full history drops its oldest records instead. */
const REFUSALS: Readonly<Record<Exclude<StateShare, 'historyBytes'>, { what: string; remedy: string }>> = {
  groupBytes: { what: 'broker groups', remedy: 'Remove groups that are not used' },
  topicBytes: { what: 'topics and consumer groups', remedy: 'Remove topics that are not used' },
  rocketmqBrokerBytes: {
    what: 'RocketMQ brokers',
    remedy: 'Remove brokers that are gone with `mqadmin cleanBrokerMetadata`',
  },
  rocketmqTopicBytes: { what: 'RocketMQ topics', remedy: 'Delete some with `mqadmin deleteTopic`' },
  staticTopicBytes: { what: 'static topics', remedy: 'Delete some with `mqadmin deleteTopic`' },
  keyValueBytes: { what: 'key-values', remedy: 'Delete some, or replace them by shorter ones' },
  tierBytes: { what: 'pauses, tokens and nodes', remedy: 'End pauses of automation that are not needed' },
};

export type ShareBytes = Readonly<Record<StateShare, number>>;

type Growth = { readonly share: keyof typeof REFUSALS; readonly bytes: number };

export class StateBudget {
  readonly #store: MutableMetadata;
  readonly #recording: MutableMetadata;
  readonly #limits: ShareBytes;
  readonly #used = Object.fromEntries(STATE_SHARES.map((share) => [share, 0])) as Record<StateShare, number>;
  readonly #fieldBytes = new Map<FieldName, number>();
  readonly #references: References = new Map();
  /** The changes made by the current command, recorded only if it may have to be rolled back. */
  #changes: Change[] | null = null;

  private constructor(store: MutableMetadata, limits: ShareBytes) {
    this.#store = store;
    this.#limits = limits;
    this.#recording = recordingStore(store, (change) => {
      this.#changes?.push(change);
      this.#count(change.field, change.before, change.after);
    });
  }

  /** Counts the store's current bytes. Afterwards, counted fields may change only through {@link StateBudget.apply}. */
  static *measure(store: MutableMetadata, limits: ShareBytes = LIMITS): Steps<StateBudget> {
    const budget = new StateBudget(store, limits);
    for (const field of FIELD_NAMES) {
      for (const bytes of fieldNamed(field).growth(undefined, store[field], budget.#references)) {
        budget.#add(field, bytes);
        yield bytes + VALUE_WORK_BYTES;
      }
    }
    return budget;
  }

  /** A budget for trying commands on a copy of a store whose bytes are counted already. It never trims the history. */
  static forTrial(copy: MutableMetadata, used: ShareBytes | undefined): StateBudget {
    const budget = new StateBudget(copy, { ...LIMITS, historyBytes: Number.POSITIVE_INFINITY });
    Object.assign(budget.#used, used);
    return budget;
  }

  /** The bytes used in each share of the budget. The returned object is updated as commands are applied. */
  used(): ShareBytes {
    return this.#used;
  }

  /** An upper bound for the size of a snapshot of the store. */
  snapshotBytes(): number {
    return STATE_SHARES.reduce((sum, share) => sum + this.#used[share], FRAME_BYTES);
  }

  /** Applies a committed command, unless it exceeds the budget or makes two names collide at a broker. */
  apply(command: Command): Result<null> {
    const named = checkCommittedNames(this.#store, command);
    return named.ok ? this.applyWithinBudget(command) : named;
  }

  /** Applies a command without checking its names. A plan checks those of all its commands together, which is cheaper. */
  applyWithinBudget(command: Command): Result<null> {
    if (ignoredBudget(this.#store)) return applyRule(this.#recording, command);
    const result = addsData(command) ? this.#applyIfItFits(command) : applyRule(this.#recording, command);
    if (result.ok) this.#trimHistory();
    return result;
  }

  #applyIfItFits(command: Command): Result<null> {
    const { result, growth, changes } = this.#try(command);
    const excess = growth.find(({ share }) => this.#used[share] > this.#limits[share]);
    if (excess === undefined) return result;
    this.#undo(changes);
    return this.#refusal(excess);
  }

  /**
   * Applies the command, and reports which shares of the byte budget grew. Only those can cause a refusal: a
   * command that frees space must succeed even while its share is still over the limit.
   */
  #try(command: Command): { result: Result<null>; growth: readonly Growth[]; changes: readonly Change[] } {
    const before = { ...this.#used };
    const { result, changes } = this.#applyJournaled(command);
    const growth: Growth[] = [];
    for (const share of STATE_SHARES) {
      const bytes = this.#used[share] - before[share];
      if (bytes > 0 && share !== 'historyBytes') growth.push({ share, bytes });
    }
    return { result, growth, changes };
  }

  /** Applies the command, and rolls it back if it is a refused transaction. Returns the changes that remain. */
  #applyJournaled(command: Command): { result: Result<null>; changes: readonly Change[] } {
    const changes: Change[] = [];
    this.#changes = changes;
    const result = applyRule(this.#recording, command);
    this.#changes = null;
    if (result.ok || command.type !== 'application.transaction') return { result, changes };
    this.#undo(changes.filter((change) => !keptRefusedChange(this.#store, change)));
    return { result, changes: changes.filter((change) => keptRefusedChange(this.#store, change)) };
  }

  #refusal({ share, bytes }: Growth): Result<null> {
    const { what, remedy } = REFUSALS[share];
    return refused(
      'limitReached',
      `All ${what} together may take ${this.#limits[share]} bytes (${share}) and now use ` +
        `${this.#used[share]}; this change needs ${bytes} more. ${remedy}, and try again.`,
      { expected: `${what} of at most ${this.#limits[share]} bytes together` },
    );
  }

  #undo(changes: readonly Change[]): void {
    for (const { field, before, after, undo } of changes.toReversed()) {
      undo();
      this.#count(field, after, before);
    }
  }

  /**
   * Drops the oldest records until the history fits its byte limit. The largest list is trimmed first, so that a
   * flood of RocketMQ elections (anybody can register brokers) cannot push out the records of Redis failovers.
   */
  #trimHistory(): void {
    const bytesOf = (field: FieldName): number => this.#fieldBytes.get(field) ?? 0;
    while (this.#used.historyBytes > this.#limits.historyBytes) {
      const largest = HISTORIES.reduce((one, other) => (bytesOf(other) > bytesOf(one) ? other : one));
      Reflect.set(this.#recording, largest, this.#store[largest].slice(1));
    }
  }

  #count(field: FieldName, before: unknown, after: unknown): void {
    let growth = 0;
    for (const bytes of fieldNamed(field).growth(before, after, this.#references)) growth += bytes;
    this.#add(field, growth);
  }

  #add(field: FieldName, bytes: number): void {
    const share = SHARE_OF[field];
    if (share === null) return;
    this.#used[share] += bytes;
    this.#fieldBytes.set(field, (this.#fieldBytes.get(field) ?? 0) + bytes);
  }
}
