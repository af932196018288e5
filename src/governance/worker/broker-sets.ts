/**
 * Runs at the leader. It starts the jobs that apply the declared topics and consumer groups to each RocketMQ master,
 * and raises the alerts that only broker sets have.
 */
import type { AlertFinding } from '../../core/alerts/board.ts';
import { aboutBrokerSet } from '../../core/alerts/subject.ts';
import { SAMPLED_ALERTS, type SampledAlert } from '../../core/leader/session-requests.ts';
import { type GroupName, groupKey } from '../../core/primitives/identifiers.ts';
import { sum } from '../../core/primitives/lists.ts';
import { SETTING_ALERTS, type SettingAlert } from '../topics/broker-settings.ts';
import { ConsumerAlerts } from '../topics/consumer-alerts.ts';
import { type JoinedGroup, joinGroups } from '../topics/consumer-groups.ts';
import { LastingAlerts } from '../topics/lasting.ts';
import { limited } from '../topics/limited-alerts.ts';
import { GOVERNANCE_LIMITS } from '../topics/limits.ts';
import type { SetSample } from '../topics/samples.ts';
import type { Feature, FeaturePorts } from './feature.ts';
import type { RemoteNode } from './job-ports.ts';
import type { AlertContext, WatchedSet } from './ports.ts';
import type { SharedResults } from './shared-results.ts';

/** The usual interval between two evaluations of the samples. An evaluation also needs a new result. */
const JUDGE_EVERY_MS = 5_000;

/**
 * For this long after a new offset, a rewind or a new slave, the reconciliation copies offsets as often as the master is sampled. One
 * run is not enough, because a slave takes an offset only after it has copied the topic and the consumer group.
 */
const NEW_OFFSETS_MS = 30_000;

/** The number of offsets that a set's slaves should hold together, or null before a sample, and when it last grew. */
type OffsetCopies = { readonly count: number | null; readonly grownMs: number };

const offsetCountOf = ({ groups }: SetSample): number =>
  sum(
    groups.flatMap(({ topics }) => topics).map(({ queues, withoutOffset }) => queues.length - withoutOffset),
  );

/** The time of the newest rewind in a sample, or 0. */
const rewoundWallMsOf = (sample: SetSample | undefined): number =>
  Math.max(0, ...(sample?.rewinds ?? []).map(({ wallMs }) => wallMs));

/** A broker set at the last tick, when it last changed, and when this leader first saw the set. */
type Seen = Pick<WatchedSet, 'master' | 'topics' | 'brokerIds'> & {
  readonly changedMs: number;
  readonly firstMs: number;
  readonly offsets: OffsetCopies;
  readonly rewoundWallMs: number;
};

/** The consumer groups that have broadcasting members in these samples, each as `CLUSTER/NAME`. */
const runningBroadcastGroups = (samples: readonly SetSample[]): string[] =>
  samples.flatMap(({ cluster, groups }) =>
    groups
      .filter(({ isBroadcasting, members }) => isBroadcasting && members.length > 0)
      .map(({ name }) => `${cluster}/${name}`),
  );

export class BrokerSetGovernance implements Feature {
  readonly #node: RemoteNode;
  readonly #results: SharedResults;
  readonly #nowMs: () => number;
  readonly #consumerAlerts: ConsumerAlerts;
  #seen = new Map<GroupName, Seen>();
  readonly #unapplied = new LastingAlerts();
  #judged = { atMs: Number.NEGATIVE_INFINITY, revision: -1, sets: 0 };
  #judgedBroadcasting: ReadonlySet<string> = new Set();

  constructor({
    node,
    results,
    brokers,
    applications,
  }: Pick<FeaturePorts, 'node' | 'results' | 'brokers' | 'applications'>) {
    this.#consumerAlerts = new ConsumerAlerts(applications);
    this.#node = node;
    this.#results = results;
    this.#nowMs = () => brokers.clock.now().monotonicMs;
  }

  async tick(isLeader: boolean): Promise<void> {
    const sets = isLeader ? await this.#node.watchedSets() : [];
    this.#seen = new Map(sets.map((set) => [set.set, this.#order(set)]));
    if (!isLeader) return;
    const { atMs, revision, sets: judgedSets } = this.#judged;
    const isNews = revision !== this.#results.revision || judgedSets !== sets.length;
    // Wait until every set has a result. Otherwise a newly started worker would clear alerts whose cause persists.
    // The wait is bounded, so that one set cannot withhold the alerts of the others.
    const isComplete = [...this.#seen].every(
      ([set, { firstMs }]) =>
        this.#results.outcomeOf({ kind: 'rocketmq', set }) !== null ||
        this.#nowMs() - firstMs >= GOVERNANCE_LIMITS.firstSampleWithinMs,
    );
    if (!isNews || !isComplete) return;
    // Keep the last good sample of a set whose sampling fails now, so that the failure does not clear its alerts.
    const samples = sets.flatMap(({ set }) => this.#results.lastFinding({ kind: 'rocketmq', set }) ?? []);
    // A reader's request can replace a sample before the next evaluation, and a short-lived broadcasting member may be
    // in no other sample. So a sample with a new broadcasting group is evaluated at once.
    const broadcasting = runningBroadcastGroups(samples.map(({ value }) => value));
    const hasNewBroadcast = broadcasting.some((key) => !this.#judgedBroadcasting.has(key));
    if (!hasNewBroadcast && this.#nowMs() - atMs < JUDGE_EVERY_MS) return;
    this.#judged = { atMs: this.#nowMs(), revision: this.#results.revision, sets: sets.length };
    this.#judgedBroadcasting = new Set(broadcasting);
    const context = await this.#node.alertContext();
    const groups = joinGroups(samples, context.declarations);
    await this.#node.setAlerts(SAMPLED_ALERTS, this.#alerts(sets, groups, context));
    for (const rule of SETTING_ALERTS) await this.#node.setAlerts([rule.name], this.#withSetting(sets, rule));
    await this.#noteBroadcasting(groups);
  }

  /**
   * Commits which declared groups broadcast, so that no backlog is reported for them once their members have stopped.
   */
  async #noteBroadcasting(groups: readonly JoinedGroup[]): Promise<void> {
    for (const { declaration, members, parts } of groups) {
      if (declaration === null || members.length === 0) continue;
      const isBroadcasting = parts.every((part) => part.members.length === 0 || part.isBroadcasting);
      if (isBroadcasting === (declaration.isBroadcasting ?? false)) continue;
      const { cluster, name } = declaration;
      const noted = await this.#node.propose({
        type: 'consumerGroup.noteBroadcasting',
        cluster,
        name,
        isBroadcasting,
      });
      if (!noted.ok) return;
    }
  }

  #withSetting(sets: readonly WatchedSet[], { name, faultOf }: SettingAlert): AlertFinding[] {
    return sets
      .flatMap((watched): AlertFinding[] => {
        const { cluster, set } = watched;
        const fault = faultOf(this.#results.lastFinding({ kind: 'rocketmq', set })?.value ?? {}, watched);
        if (fault === null) return [];
        const message = `The master of broker set ${set} has ${fault}.`;
        return [{ name, subject: aboutBrokerSet(groupKey(cluster, set)), message }];
      })
      .slice(0, GOVERNANCE_LIMITS.alertsPerName);
  }

  /** Consumers can skip a queue's backlog at a new master that has no offset for it, whereas an old offset only repeats messages. */
  #offsetCopies(set: GroupName, slaves: number, hasNewRewind: boolean): OffsetCopies {
    const before = this.#seen.get(set)?.offsets ?? { count: null, grownMs: -Infinity };
    const sample = this.#results.lastFinding({ kind: 'rocketmq', set });
    if (sample === null) return before;
    const count = offsetCountOf(sample.value) * slaves;
    const isNews = hasNewRewind || count > (before.count ?? count);
    return { count, grownMs: isNews ? this.#nowMs() : before.grownMs };
  }

  /** Begins the reconciliation of one set if it is due. */
  #order({ set, nodes, master, topics, brokerIds, slaves }: WatchedSet): Seen {
    const { samplePeriodMs, reconcilePeriodMs } = GOVERNANCE_LIMITS;
    const before = this.#seen.get(set);
    const hasNewMaster = before?.master !== master;
    const hasNewBroker = brokerIds.some((id) => !before?.brokerIds.includes(id));
    // Until the slaves have a rewind, a failover would undo it.
    const rewoundWallMs = rewoundWallMsOf(this.#results.lastFinding({ kind: 'rocketmq', set })?.value);
    const hasNewRewind = rewoundWallMs > (before?.rewoundWallMs ?? 0);
    const changedMs =
      hasNewMaster || hasNewBroker || hasNewRewind || before?.topics !== topics
        ? this.#nowMs()
        : before.changedMs;
    // Once consumers have read on at a new master, a sample cannot tell whether that master had the rewind.
    if (hasNewMaster && rewoundWallMs > 0)
      void this.#results.refresh({ job: { kind: 'rocketmq', set }, nodes }, true);
    const reconcile = { kind: 'reconcile', set } as const;
    const last = this.#results.outcomeOf(reconcile);
    const found = last?.finding.ok && last.finding.value.kind === 'reconcile' ? last.finding.value : null;
    const offsets = this.#offsetCopies(set, slaves, hasNewRewind);
    const hasNewOffsets = this.#nowMs() - offsets.grownMs < NEW_OFFSETS_MS;
    const isSettled =
      found !== null && !hasNewOffsets && found.problems.length + found.restoredTopics.length === 0;
    const periodMs = Math.min(
      this.#nowMs() - changedMs,
      isSettled ? reconcilePeriodMs : found === null ? 0 : samplePeriodMs,
    );
    if ((last?.ageMs ?? periodMs) >= periodMs)
      void this.#results.refresh({ job: reconcile, nodes }, hasNewMaster && before !== undefined);

    const firstMs = before?.firstMs ?? this.#nowMs();
    return { master, topics, brokerIds, offsets, rewoundWallMs, changedMs, firstMs };
  }

  #alerts(
    sets: readonly WatchedSet[],
    groups: readonly JoinedGroup[],
    context: AlertContext,
  ): SampledAlert[] {
    const failing = sets.flatMap(({ cluster, set }): SampledAlert[] => {
      const message = this.#reconcileProblem(set, context);
      return message === null
        ? []
        : [{ name: 'declarationsNotApplied', subject: aboutBrokerSet(groupKey(cluster, set)), message }];
    });
    const unapplied = this.#unapplied.confirmed(failing, context.raisedIds, this.#nowMs());
    return [
      ...limited(unapplied),
      ...this.#consumerAlerts.find(groups, context.raisedIds, this.#nowMs(), context.idcLosses),
    ];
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
