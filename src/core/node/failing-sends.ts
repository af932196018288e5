/** At the leader, alerts an application's owner to the producers that report that their sends keep failing. */
import { type Alert, type AlertFinding, alertId, isCritical, isNamed } from '../alerts/board.ts';
import { isOutage } from '../alerts/outages.ts';
import type { Context } from '../leader/context.ts';
import { OWNER_ALERT_LIMITS } from '../primitives/applications.ts';
import { EXTERNAL_KINDS, packageText } from '../primitives/broker-kinds.ts';
import { commandLine } from '../primitives/command-line.ts';
import { takeFairly } from '../primitives/fair-limits.ts';
import { counted, durationText } from '../primitives/figure-text.ts';
import type { Instant } from '../primitives/instant.ts';
import { firstNames, groupBy, sum } from '../primitives/lists.ts';
import { visibleText } from '../primitives/visible-text.ts';
import { SESSION_LIMITS } from '../sessions/limits.ts';
import type { FailingProducer, SessionRegistry } from '../sessions/registry.ts';
import { type Application, applicationKey } from '../state/applications/application.ts';
import { ownerOfTopic } from '../state/applications/grants.ts';
import type { MetadataState } from '../state/state.ts';
import { findTopicView, type TopicView } from '../state/topic-view.ts';

const FAILING_LIMITS = {
  checkEveryMs: 2_000,
  /** A producer's sends have to fail for this long, and this often. That is far longer than any failover. */
  lastingMs: 60_000,
  leastFailures: 3,
  producersNamed: 3,
} as const;

/** The refusals that no outage of a broker can cause. */
const OWN_FAULTS: ReadonlySet<string> = new Set([
  'notRunning',
  'notPermitted',
  'invalidMessage',
  'invalidRequest',
  'bodyTooLarge',
  'unknownTopic',
]);

/** The failing producers of one topic that concern one application. */
type Incident = {
  readonly subject: { readonly kind: 'application'; readonly application: string; readonly topic: string };
  /** Null if the producers send to a topic that does not exist. */
  readonly topic: TopicView | null;
  readonly producers: [FailingProducer, ...FailingProducer[]];
};

/**
 * The producer's own application, if its file says that it writes to the topic, and otherwise the topic's owner. A
 * producer without a grant has lost the topic from its report, so it cannot alert that owner. Its own application
 * is alerted then, as it is for a topic that has no owner or does not exist.
 */
function applicationToAlert(
  state: MetadataState,
  { cluster, topic, report }: FailingProducer,
): Application | null {
  const own = state.applications.get(`${cluster}/${report.application}`);
  if (own?.writesTo?.some((name) => name === topic)) return own;
  const owner = report.topics.includes(topic) ? ownerOfTopic(state, cluster, topic) : null;
  return owner?.application ?? own ?? null;
}

/** Returns the function that says whether a deliberate stop, or an outage with its own alert, explains the failures. */
function explainerOf(alerts: readonly Alert[]): (topic: TopicView, code: string) => boolean {
  const down = new Set<string | undefined>(alerts.filter(isOutage).map(({ subject }) => subject.group));
  const isIdcCutOff = alerts.some((alert) => alert.subject.kind === 'idc' && isCritical(alert));
  return ({ writeStop, traits, places }, code) => {
    if (writeStop !== undefined || traits.permission === 'read') return true;
    if (OWN_FAULTS.has(code)) return false;
    return isIdcCutOff || places.some(({ cluster, group }) => down.has(`${cluster}/${group}`));
  };
}

function causeText(topic: TopicView | null, { code, report }: FailingProducer): string {
  const lacking = EXTERNAL_KINDS.find(
    (kind) => report.lacksPackages?.includes(kind) && topic?.places.some((place) => place.kind === kind),
  );
  if (lacking !== undefined)
    return `The producer cannot load ${packageText(lacking)}, which the topic's brokers need. Install it, or move the topic back.`;
  const last =
    code === 'unknown' ? 'The last of them got no confirmation' : `The last of them was refused with ${code}`;
  return `${last}, and the producer's log has the whole error.`;
}

function messageOf({ topic, producers }: Incident): string {
  const latest = producers.reduce((one, other) => (other.lastMs > one.lastMs ? other : one));
  const failed = sum(producers.map((one) => one.failed));
  const all = failed + sum(producers.map((one) => one.succeeded));
  const forMs = Math.max(...producers.map((one) => one.forMs));
  const names = [...new Set(producers.map(({ report }) => report.application))].sort();
  return [
    `Sends to topic ${latest.topic} have been failing for ${durationText(forMs)}, in ${counted(producers.length, 'producer')} of ${firstNames(names, FAILING_LIMITS.producersNamed)}.`,
    `${failed} of ${all} sends have failed.`,
    causeText(topic, latest),
    `See: ${commandLine('topic clients', [], { cluster: latest.cluster })}`,
  ].join(' ');
}

export class FailingSendAlerts {
  readonly #context: Pick<Context, 'state' | 'alerts' | 'leads'>;
  readonly #sessions: Pick<SessionRegistry, 'failingProducers'>;
  /**
   * Since when this leader has seen each incident without an explanation, by the id of its alert. The producer's own
   * time would include the outage or the stop that has just ended.
   */
  #sinceMs = new Map<string, number>();
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(
    context: Pick<Context, 'state' | 'alerts' | 'leads'>,
    sessions: Pick<SessionRegistry, 'failingProducers'>,
  ) {
    this.#context = context;
    this.#sessions = sessions;
  }

  leadershipChanged(): void {
    this.#sinceMs.clear();
  }

  endTick(now: Instant): void {
    const nowMs = now.monotonicMs;
    if (nowMs - this.#checkedMs < FAILING_LIMITS.checkEveryMs || !this.#context.leads(now)) return;
    this.#checkedMs = nowMs;
    const before = this.#sinceMs;
    this.#sinceMs = new Map();
    const findings: AlertFinding[] = [];
    for (const [id, incident] of this.#incidents()) {
      const sinceMs = before.get(id) ?? nowMs;
      this.#sinceMs.set(id, sinceMs);
      const isLasting = ({ failed, forMs, lastMs }: FailingProducer): boolean =>
        failed >= FAILING_LIMITS.leastFailures &&
        Math.min(forMs, lastMs - sinceMs) >= FAILING_LIMITS.lastingMs;
      const { subject, producers } = incident;
      if (this.#isRaised(subject) || producers.some(isLasting))
        findings.push({ name: 'sendsFail', subject, message: visibleText(messageOf(incident)) });
    }
    // A producer may name any topic, so one application could otherwise crowd out the alerts of others.
    const applicationOf = ({ subject }: AlertFinding): string => subject.application ?? '';
    const allowed = [...groupBy(findings, applicationOf).values()].flatMap((ofApplication) =>
      ofApplication.slice(0, OWNER_ALERT_LIMITS.perApplication),
    );
    const shown = takeFairly(allowed, OWNER_ALERT_LIMITS.all, applicationOf);
    this.#context.alerts.setAll((alert) => isNamed(alert, 'sendsFail'), shown, now);
  }

  #isRaised(subject: Incident['subject']): boolean {
    return this.#context.alerts.find('sendsFail', subject) !== null;
  }

  #incidents(): ReadonlyMap<string, Incident> {
    const incidents = new Map<string, Incident>();
    const failing = this.#sessions.failingProducers(SESSION_LIMITS.failingSends);
    if (failing.length === 0) return incidents;
    const state = this.#context.state();
    const isExplained = explainerOf(this.#context.alerts.list());
    for (const producer of failing) {
      const topic = findTopicView(state, producer.cluster, producer.topic);
      const application = applicationToAlert(state, producer);
      if (application === null) continue;
      const subject = {
        kind: 'application',
        application: applicationKey(application),
        topic: producer.topic,
      } as const;
      // An outage that begins later does not end the alert, because the sends still fail.
      if (topic !== null && isExplained(topic, producer.code) && !this.#isRaised(subject)) continue;
      const id = alertId('sendsFail', subject);
      const known = incidents.get(id);
      if (known === undefined) incidents.set(id, { subject, topic, producers: [producer] });
      else known.producers.push(producer);
    }
    return incidents;
  }
}
