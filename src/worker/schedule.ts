/**
 * The periodic work of the leader's worker: it has each RocketMQ master sampled and reconciled, drives queue
 * changes, and raises the alerts.
 */
import { type AlertFinding, alertId } from '../core/alerts/board.ts';
import { aboutBrokerSet } from '../core/alerts/subject.ts';
import { SAMPLED_ALERTS, type SampledAlert } from '../core/leader/session-requests.ts';
import { type GroupName, groupKey } from '../core/primitives/identifiers.ts';
import { ConsumerAlerts, limited } from '../core/topics/consumer-alerts.ts';
import { joinGroups } from '../core/topics/consumer-groups.ts';
import { GOVERNANCE_LIMITS } from '../core/topics/limits.ts';
import type { RemoteNode } from './job-ports.ts';
import type { AlertContext, WatchedSet } from './ports.ts';
import type { SharedResults } from './shared-results.ts';

/** The alerts about a master's settings, each with the field of a sample that raises it. */
const SETTING_ALERTS = [
  {
    name: 'brokerCreatesTopics',
    field: 'createsTopics',
    text: 'autoCreateTopicEnable=true, so it creates any topic that a producer names',
  },
  {
    name: 'brokerAcknowledgesEarly',
    field: 'acknowledgesEarly',
    text: 'allAckInSyncStateSet=false, so a failover can lose messages that got SEND_OK. Set it to true on all brokers of the set',
  },
] as const;

/** Alerts are evaluated at most this often, and only after a new result. */
const JUDGE_EVERY_MS = 5_000;

/** A broker set's master and topics at the last tick, when either last changed, and when this leader first saw the set. */
type Seen = Pick<WatchedSet, 'master' | 'topics'> & { readonly changedMs: number; readonly firstMs: number };

export class Schedule {
  readonly #node: RemoteNode;
  readonly #results: SharedResults;
  readonly #nowMs: () => number;
  readonly #consumerAlerts = new ConsumerAlerts();
  #seen = new Map<GroupName, Seen>();
  /** Since when each failing job has been failing, by the id of the alert that it would raise. */
  #failingSinceMs = new Map<string, number>();
  #judged = { atMs: Number.NEGATIVE_INFINITY, revision: -1, sets: 0 };

  constructor(node: RemoteNode, results: SharedResults, nowMs: () => number) {
    this.#node = node;
    this.#results = results;
    this.#nowMs = nowMs;
  }

  async tick(): Promise<void> {
    this.#results.expire();
    const sets = await this.#node.watchedSets();
    this.#seen = new Map(sets?.map((set) => [set.set, this.#order(set)]));
    if (sets === null) return;
    for (const order of await this.#node.queueChanges()) void this.#results.refresh(order);
    const { atMs, revision, sets: judgedSets } = this.#judged;
    const isNews = revision !== this.#results.revision || judgedSets !== sets.length;
    // Wait until every set has a result. Otherwise a newly started worker would clear alerts whose cause persists.
    // The wait is bounded, so that one set cannot withhold the alerts of the others.
    const isComplete = [...this.#seen].every(
      ([set, { firstMs }]) =>
        this.#results.outcomeOf({ kind: 'rocketmq', set }) !== null ||
        this.#nowMs() - firstMs >= GOVERNANCE_LIMITS.firstSampleWithinMs,
    );
    if (!isNews || !isComplete || this.#nowMs() - atMs < JUDGE_EVERY_MS) return;
    this.#judged = { atMs: this.#nowMs(), revision: this.#results.revision, sets: sets.length };
    await this.#node.setAlerts(SAMPLED_ALERTS, this.#alerts(sets, await this.#node.alertContext()));
    for (const rule of SETTING_ALERTS) await this.#node.setAlerts([rule.name], this.#withSetting(sets, rule));
  }

  #withSetting(
    sets: readonly WatchedSet[],
    { name, field, text }: (typeof SETTING_ALERTS)[number],
  ): AlertFinding[] {
    return sets
      .filter(({ set }) => this.#results.lastFinding({ kind: 'rocketmq', set })?.value[field])
      .slice(0, GOVERNANCE_LIMITS.alertsPerName)
      .map(({ cluster, set }) => ({
        name,
        subject: aboutBrokerSet(groupKey(cluster, set)),
        message: `The master of broker set ${set} has ${text}.`,
      }));
  }

  /** Begins the jobs that are due at one set. */
  #order({ set, nodes, master, topics }: WatchedSet): Seen {
    const { samplePeriodMs, reconcilePeriodMs } = GOVERNANCE_LIMITS;
    const before = this.#seen.get(set);
    const hasNewMaster = before?.master !== master;
    const changedMs = hasNewMaster || before?.topics !== topics ? this.#nowMs() : before.changedMs;
    const [sample, reconcile] = [{ kind: 'rocketmq', set } as const, { kind: 'reconcile', set } as const];
    const last = this.#results.outcomeOf(reconcile);
    const found = last?.finding.ok && last.finding.value.kind === 'reconcile' ? last.finding.value : null;
    const isSettled = found !== null && found.problems.length + found.restoredTopics.length === 0;
    const periodMs = Math.min(
      this.#nowMs() - changedMs,
      isSettled ? reconcilePeriodMs : found === null ? 0 : samplePeriodMs,
    );
    if ((last?.ageMs ?? periodMs) >= periodMs)
      void this.#results.refresh({ job: reconcile, nodes }, hasNewMaster && before !== undefined);
    this.#results.keepFresh({ job: sample, nodes }, samplePeriodMs);
    return { master, topics, changedMs, firstMs: before?.firstMs ?? this.#nowMs() };
  }

  #alerts(sets: readonly WatchedSet[], context: AlertContext): SampledAlert[] {
    const before = this.#failingSinceMs;
    this.#failingSinceMs = new Map();
    const failing = (
      name: 'brokerSetNotSampled' | 'declarationsNotApplied',
      { cluster, set }: WatchedSet,
      message: string | null,
    ) => {
      const subject = aboutBrokerSet(groupKey(cluster, set));
      const id = alertId(name, subject);
      if (message === null) return [];
      const sinceMs = before.get(id) ?? this.#nowMs();
      this.#failingSinceMs.set(id, sinceMs);
      const hasLasted = context.raisedIds.has(id) || this.#nowMs() - sinceMs >= GOVERNANCE_LIMITS.confirmMs;
      return hasLasted ? [{ name, subject, message }] : [];
    };
    const unsampled = sets.flatMap((set) =>
      failing('brokerSetNotSampled', set, this.#sampleProblem(set.set)),
    );
    const unapplied = sets.flatMap((set) =>
      failing('declarationsNotApplied', set, this.#reconcileProblem(set.set, context)),
    );
    // Keep the last good sample of a set whose sampling fails now, so that the failure does not clear its
    // alerts.
    const samples = sets.flatMap(({ set }) => this.#results.lastFinding({ kind: 'rocketmq', set }) ?? []);
    const groups = joinGroups(samples, context.declarations);
    return [
      ...limited(unsampled),
      ...limited(unapplied),
      ...this.#consumerAlerts.find(groups, context.raisedIds, this.#nowMs()),
    ];
  }

  #sampleProblem(set: GroupName): string | null {
    const sample = this.#results.read({ kind: 'rocketmq', set });
    return sample.ok
      ? null
      : `The consumers and backlogs of broker set ${set} are unknown. ${sample.refusal.message}`;
  }

  #reconcileProblem(set: GroupName, { declaredSets }: AlertContext): string | null {
    const done = this.#results.read({ kind: 'reconcile', set });
    const problems = done.ok
      ? done.value.value.problems
      : declaredSets.has(set)
        ? [done.refusal.message]
        : [];
    return problems.length === 0
      ? null
      : `The master of broker set ${set} lacks declared topics, consumer groups or pauses. ${problems.join(' ')}`;
  }
}
