/** Decides which application an alert belongs to, and whether that application has silenced it. */
import type { Alert } from '../../core/alerts/board.ts';
import { type AlertName, entryOf } from '../../core/alerts/catalogue.ts';
import type { Application } from '../../core/state/applications/application.ts';
import type { Silence } from '../../core/state/applications/notifications.ts';
import { type Ownership, ownershipOf } from '../../core/state/applications/ownership.ts';

/**
 * The alerts about one master's queues that the owner of the topic or consumer group hears of too. The others are left
 * out because only an operator can act on them, because a rollout or a failover can raise them, or because an alert
 * that follows the application's own bounds covers the same condition.
 */
const ALSO_FOR_OWNERS: ReadonlySet<string> = new Set<AlertName>([
  'messagesDropped',
  'messagesVanished',
  'offsetBeyondEnd',
  'rewindUndone',
  'topicNotAsDeclared',
  'topicNotClosed',
  'topicNotOpen',
  'undeclaredStreams',
  'retentionNearLimit',
  'retentionHeld',
  'queueStalled',
  'resendsUnread',
  'subscriptionsDiffer',
]);

type Named = Pick<Alert, 'name' | 'subject'>;

/** Whether an alert of this name can belong to an application. */
export const isForOwners = (name: string): boolean =>
  ALSO_FOR_OWNERS.has(name) || (entryOf(name)?.subjects.includes('application') ?? false);

/** This alert is about the application that asks for an approval, but operators have to act on it. */
export const awaitsOperators = (name: string): boolean => name === 'approvalRequested';

/**
 * Returns the function that finds an alert's application. `applications` is keyed by `cluster/name`, as in the state.
 * The function builds an index when it first needs one, so a caller keeps it for all alerts of one pass.
 */
export function applicationOfAlerts(
  applications: ReadonlyMap<string, Application>,
): (alert: Named) => Application | null {
  let ownership: Ownership | null = null;
  return ({ name, subject }) => {
    if (awaitsOperators(name)) return null;
    if (subject.kind === 'application') return applications.get(subject.application) ?? null;
    if (!ALSO_FOR_OWNERS.has(name) || subject.topic === undefined) return null;
    ownership ??= ownershipOf(applications.values());
    const cluster = subject.group.slice(0, subject.group.indexOf('/'));
    const owned =
      subject.kind === 'topic'
        ? ownership.ofTopic(cluster, subject.topic)
        : ownership.ofConsumerGroup(cluster, subject.consumerGroup);
    return owned?.application ?? null;
  };
}

type Silenceable = {
  readonly name: string;
  readonly subject: { readonly topic?: string | undefined; readonly consumerGroup?: string | undefined };
};

/** Returns the function that finds the longest silence that covers an alert of the application `cluster/name`. */
export function silenceOfAlerts(
  silences: Iterable<Silence>,
  wallMs: number,
): (application: string, alert: Silenceable) => Silence | null {
  const byApplication = new Map<string, Silence[]>();
  for (const silence of [...silences].sort((one, other) => other.untilWallMs - one.untilWallMs)) {
    if (silence.untilWallMs > wallMs)
      byApplication.set(silence.application, [...(byApplication.get(silence.application) ?? []), silence]);
  }
  return (application, { name, subject }) =>
    byApplication
      .get(application)
      ?.find(
        ({ alert = name, topic = subject.topic, consumerGroup = subject.consumerGroup }) =>
          alert === name && topic === subject.topic && consumerGroup === subject.consumerGroup,
      ) ?? null;
}

export type AlertOwner = {
  /** The application's `cluster/name`. */
  readonly key: string;
  readonly application: Application;
  readonly silence: Silence | null;
};

type Owners = {
  readonly applications: ReadonlyMap<string, Application>;
  readonly silences: ReadonlyMap<string, Silence>;
};

/** Returns the function that finds an alert's application together with its silence. */
export function ownerOfAlerts(state: Owners, wallMs: number): (alert: Named) => AlertOwner | null {
  const applicationOf = applicationOfAlerts(state.applications);
  const silenceOf = silenceOfAlerts(state.silences.values(), wallMs);
  return (alert) => {
    const application = applicationOf(alert);
    if (application === null) return null;
    const key = `${application.cluster}/${application.name}`;
    return { key, application, silence: silenceOf(key, alert) };
  };
}
