/** Decides when the alerts to owners are raised and cleared. It runs at the leader. */
import { type AlertFinding, alertId, explainedBy, type SubjectOf } from '../../core/alerts/board.ts';
import { OWNER_ALERTS, type OwnerAlertName } from '../../core/alerts/owner-alerts.ts';
import type { Cause } from '../../core/primitives/backlog-causes.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { visibleText } from '../../core/primitives/visible-text.ts';
import { boundsOf } from '../../core/state/applications/bounds.ts';
import type { Owned, Ownership } from '../../core/state/applications/ownership.ts';
import type { Flow, Sampling } from '../topics/flows/join.ts';
import { FLOW_LIMITS } from '../topics/flows/limits.ts';
import { mostOf } from '../topics/flows/meter.ts';
import type { FlowTracker } from '../topics/flows/tracker.ts';
import { FLOW_RULES, GROUP_RULES, type Measured, type Rule, TOPIC_RULES } from './alert-rules.ts';

type Subject = SubjectOf<OwnerAlertName>;
type Names = { readonly topic: string } | { readonly consumerGroup: string };

export const JUDGED_ALERTS = [...GROUP_RULES, ...FLOW_RULES, ...TOPIC_RULES].map(({ name }) => name);

/** An alert that is raised, or whose condition is being confirmed. */
type Alarm = {
  readonly name: OwnerAlertName;
  readonly subject: Subject;
  /** Null until the alert is raised. */
  readonly message: string | null;
  /** The cause that `message` names. */
  readonly cause: Cause | undefined;
  readonly place: string | undefined;
  /** The time of the first sample that showed the condition. */
  readonly sinceMs: number;
  /** When the condition of a raised alert was first found to have ended. */
  readonly endedMs: number | null;
};

/** One rule's look at one subject. */
type Check = Pick<Alarm, 'name' | 'subject'> & {
  readonly measured: Measured;
  readonly bound: number;
  readonly samples: readonly Sampling[];
  /** The owner did not set this bound, and a more telling alert already reports the incident. */
  readonly isRedundant: boolean;
};

const subjectOf = ({ application: { cluster, name } }: Owned, names: Names): Subject => ({
  kind: 'application',
  application: `${cluster}/${name}`,
  ...names,
});

const isInGrace = ({ kind, disturbedAtMs }: Sampling, nowMs: number): boolean =>
  disturbedAtMs !== null && nowMs - disturbedAtMs < FLOW_LIMITS.byKind[kind].graceMs;

const hasJustLostMaster = ({ kind, isIncomplete, oldestAtMs }: Sampling, nowMs: number): boolean =>
  isIncomplete && nowMs - oldestAtMs < FLOW_LIMITS.byKind[kind].graceMs;

function whileRaised(alarm: Alarm, check: Check, nowMs: number): Alarm | null {
  const { measured, bound, samples, name } = check;
  // The count of dead letters does not waver, and an owner who has brought it under the bound is done.
  const clearsAt = name === 'deadLettersFound' ? bound : bound * FLOW_LIMITS.clearShare;
  const { figure } = measured;
  if (figure !== null && figure > clearsAt)
    return { ...alarm, message: measured.message(bound), cause: measured.cause, endedMs: null };
  if (figure === null || samples.some(({ isIncomplete }) => isIncomplete)) return { ...alarm, endedMs: null };
  const endedMs = alarm.endedMs ?? nowMs;
  return nowMs - endedMs >= FLOW_LIMITS.clearMs ? null : { ...alarm, endedMs };
}

function untilRaised(before: Alarm | undefined, check: Check, nowMs: number): Alarm | null {
  const { name, subject, measured, bound, samples } = check;
  const { figure, place, cause, confirmMs, isExcused = false } = measured;
  if (figure === null) return before ?? null;
  // The figure may be low only because a master's sample has failed. In a long outage, the other masters decide again.
  if (figure <= bound && samples.some((one) => hasJustLostMaster(one, nowMs))) return before ?? null;
  if (figure <= bound || check.isRedundant || isExcused) return null;
  // Only samples confirm a condition. The passing of time alone does not.
  const atMs = mostOf(samples, ({ newestAtMs }) => newestAtMs) ?? nowMs;
  const sinceMs = before !== undefined && before.place === place ? before.sinceMs : atMs;
  const isDue = atMs - sinceMs >= confirmMs && !samples.some((one) => isInGrace(one, nowMs));
  const message = isDue ? measured.message(bound) : null;
  return { name, subject, place, sinceMs, endedMs: null, message, cause };
}

/** Reads the id of an alert that an earlier leader or worker raised. Null if it is not an alert to an owner. */
function inheritedAlarm(id: string, nowMs: number): Alarm | null {
  const [prefix, , cluster = '', application, topic = '', consumerGroup] = id.split('/');
  const name = JUDGED_ALERTS.find((one) => one === prefix);
  if (name === undefined) return null;
  const names =
    consumerGroup === undefined ? { topic } : topic === '' ? { consumerGroup } : { topic, consumerGroup };
  const command = commandLine('flows', [], { application, cluster });
  return {
    name,
    subject: { kind: 'application', application: `${cluster}/${application}`, ...names },
    message: `${OWNER_ALERTS[name].meaning}: ${Object.values(names).join(', ')}. This node has no current figures for this alert yet. See: ${command}`,
    cause: undefined,
    place: undefined,
    sinceMs: nowMs,
    endedMs: null,
  };
}

export class OwnerAlarms {
  #alarms = new Map<string, Alarm>();
  #before = this.#alarms;
  #nowMs = 0;

  /** `raisedIds` are the alerts on the board. They count as confirmed, so that an election does not clear them. */
  constructor(raisedIds: Iterable<string>, nowMs: number) {
    for (const id of raisedIds) {
      const alarm = inheritedAlarm(id, nowMs);
      if (alarm !== null) this.#alarms.set(id, alarm);
    }
  }

  /** Returns all alerts that are raised now. */
  find(tracker: FlowTracker, ownership: Ownership, nowMs: number): AlertFinding[] {
    this.#before = this.#alarms;
    this.#alarms = new Map();
    this.#nowMs = nowMs;
    const wasRaised = new Set([...this.#before].flatMap(([id, { message }]) => (message === null ? [] : id)));
    const groups = new Map<Owned, [Flow, ...Flow[]]>();
    for (const topic of tracker.topics()) {
      const owned = ownership.ofTopic(topic.cluster, topic.topic);
      if (owned !== null) {
        const watched = { usualPerSecond: tracker.usualRate(topic), ...topic };
        for (const rule of TOPIC_RULES) this.#apply(rule, watched, owned, { topic: topic.topic }, [topic]);
      }
      for (const flow of topic.flows) {
        const reader = ownership.ofConsumerGroup(flow.cluster, flow.consumerGroup);
        if (reader !== null) groups.set(reader, [flow, ...(groups.get(reader) ?? [])]);
      }
    }
    for (const [owned, flows] of groups) this.#ofGroup(owned, flows);
    this.#keepUnsampled(tracker, ownership);
    return this.#bounded(wasRaised);
  }

  #ofGroup(owned: Owned, flows: readonly [Flow, ...Flow[]]): void {
    const [{ consumerGroup }] = flows;
    const raised = GROUP_RULES.filter((rule) => this.#apply(rule, flows, owned, { consumerGroup }, flows));
    for (const flow of flows) {
      const names = { topic: flow.topic, consumerGroup };
      let isReported = raised.some(({ name }) => name === 'consumerGone');
      for (const rule of FLOW_RULES)
        isReported = this.#apply(rule, flow, owned, names, [flow], isReported) || isReported;
    }
  }

  /** Returns whether the alert is raised. `isReported`: a more telling alert about the same flow is raised. */
  #apply<Of>(
    rule: Rule<Of>,
    of: Of,
    owned: Owned,
    names: Names,
    samples: readonly Sampling[],
    isReported = false,
  ): boolean {
    const { name } = rule;
    const subject = subjectOf(owned, names);
    const id = alertId(name, subject);
    const before = this.#before.get(id);
    this.#before.delete(id);
    const bound = this.#boundOf(owned, rule.bound);
    if (bound === null) return false;
    const isOwnBound =
      rule.bound === 'limit' ||
      rule.bound === 'zero' ||
      (owned.bounds[rule.bound] ?? owned.application.bounds[rule.bound]) !== undefined;
    const measured = rule.measure(of, this.#nowMs, bound);
    const check = { name, subject, measured, bound, samples, isRedundant: isReported && !isOwnBound };
    const alarm = before?.message
      ? whileRaised(before, check, this.#nowMs)
      : untilRaised(before, check, this.#nowMs);
    if (alarm !== null) this.#alarms.set(id, alarm);
    return Boolean(alarm?.message);
  }

  readonly #bounds = new WeakMap<Owned, ReturnType<typeof boundsOf>>();

  #boundOf(owned: Owned, name: Rule<unknown>['bound']): number | null {
    if (name === 'zero') return 0;
    if (name === 'limit') return owned.limits?.perSecond ?? null;
    const bounds = this.#bounds.get(owned) ?? boundsOf(owned.application, owned.bounds);
    this.#bounds.set(owned, bounds);
    return bounds[name];
  }

  /** An alert whose subject is in no sample stays while a master of its cluster is missing, because it may be there. */
  #keepUnsampled(tracker: FlowTracker, ownership: Ownership): void {
    const blind = new Set(tracker.problems().map(({ cluster }) => cluster));
    for (const [id, alarm] of this.#before) {
      const { application, topic = '', consumerGroup } = alarm.subject;
      const [cluster = '', name] = application.split('/');
      const owned =
        consumerGroup === undefined
          ? ownership.ofTopic(cluster, topic)
          : ownership.ofConsumerGroup(cluster, consumerGroup);
      if (alarm.message === null || owned?.application.name !== name) continue;
      const endedMs = blind.has(cluster) ? null : (alarm.endedMs ?? this.#nowMs);
      if (endedMs === null || this.#nowMs - endedMs < FLOW_LIMITS.clearMs)
        this.#alarms.set(id, { ...alarm, endedMs });
    }
  }

  /** The oldest alerts have precedence, so that a flood neither displaces them nor makes them flap. */
  #bounded(wasRaised: ReadonlySet<string>): AlertFinding[] {
    const counts = new Map<string, number>();
    const findings: AlertFinding[] = [];
    const ordered = [...this.#alarms].sort(
      ([one], [other]) => Number(wasRaised.has(other)) - Number(wasRaised.has(one)),
    );
    for (const [id, alarm] of ordered) {
      const { name, subject, message, cause } = alarm;
      if (message === null) continue;
      const count = (counts.get(subject.application) ?? 0) + 1;
      counts.set(subject.application, count);
      if (count <= FLOW_LIMITS.alerts.perApplication && findings.length < FLOW_LIMITS.alerts.all)
        findings.push({ name, subject, message: visibleText(message), ...explainedBy(cause) });
      else this.#alarms.set(id, { ...alarm, message: null });
    }
    return findings;
  }
}
