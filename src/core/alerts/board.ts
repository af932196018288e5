/**
 * The raised alerts. The leader's rules write to its board, every follower mirrors that board, and a new
 * leader starts from its mirror. So a change of leader neither clears an alert nor raises it again.
 */
import type { Cause } from '../primitives/backlog-causes.ts';
import { abridged } from '../primitives/bounded-text.ts';
import type { GroupKey } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import {
  ALERTS,
  type AlertEntry,
  type AlertName,
  recheckMsOf,
  SEVERITIES,
  type Severity,
} from './catalogue.ts';
import type { AlertCode } from './released.ts';
import { type AlertSubject, subjectKey } from './subject.ts';

/** The cause that the message of an alert about a backlog names. Other alerts have none. */
type Explained = { readonly backlogCause?: Cause };

export const explainedBy = (backlogCause: Cause | undefined): Explained =>
  backlogCause === undefined ? {} : { backlogCause };

export type Alert = Explained & {
  /** Derived from name and subject, so it is the same on every node and each time the alert is raised. */
  readonly id: string;
  /** A name from the catalogue, unless a leader of a later release has raised the alert. */
  readonly name: string;
  readonly severity: Severity;
  readonly code: AlertCode;
  readonly subject: AlertSubject;
  /** Says what happened, and ends with the command that helps. */
  readonly message: string;
  readonly sinceWallMs: number;
  /** The id of the alert that this one follows from (`consequences.ts`). */
  readonly causedBy?: string;
};

export function withCause(alert: Alert, causedBy: string | undefined): Alert {
  if (alert.causedBy === causedBy) return alert;
  const { causedBy: _former, ...alone } = alert;
  return causedBy === undefined ? alone : { ...alone, causedBy };
}

/** The subjects that the catalogue allows for a name. */
export type SubjectOf<Name extends AlertName> = Extract<
  AlertSubject,
  { readonly kind: (typeof ALERTS)[Name]['subjects'][number] }
>;

/** A condition that an alert rule has found: the alert's name, subject and message. */
export type AlertFinding = Explained &
  {
    [Name in AlertName]: { readonly name: Name; readonly subject: SubjectOf<Name>; readonly message: string };
  }[AlertName];

export type AlertChange = { readonly type: 'alertRaised' | 'alertCleared'; readonly alert: Alert };

export const alertId = (name: string, subject: AlertSubject): string => `${name}/${subjectKey(subject)}`;

export const isNamed = (alert: Pick<Alert, 'name'>, ...names: readonly AlertName[]): boolean =>
  names.some((name) => name === alert.name);

export const isCritical = ({ severity }: Pick<Alert, 'severity'>): boolean => severity === 'critical';

/** Whether the alert counts against the health of its group and of the tier. */
export const isTrouble = ({ severity }: Pick<Alert, 'severity'>): boolean => severity !== 'notice';

/** Within one severity, a lost IDC comes first and its consequences last, so that they push no other alert off a list. */
const rankOf = ({ subject, causedBy }: Alert): number =>
  subject.kind === 'idc' ? -1 : Number(causedBy !== undefined);

/**
 * Returns at most `count` alerts, the most severe first: a thousand missing slaves must not hide a group that takes
 * no writes.
 */
export const mostSevere = (alerts: readonly Alert[], count: number): Alert[] =>
  alerts
    .toSorted(
      (one, other) =>
        SEVERITIES.indexOf(one.severity) - SEVERITIES.indexOf(other.severity) || rankOf(one) - rankOf(other),
    )
    .slice(0, count);

/**
 * An alert on the board. `inheritedUntilMs` is set for an alert taken over from the previous leader: it is cleared
 * at that time, unless a rule of this leader raises it again first, which sets the field to null.
 */
type Slot = { alert: Alert; inheritedUntilMs: number | null };

export class AlertBoard {
  /**
   * The alerts by subject, then by name. The limits of the replicated state bound the subjects, and the catalogue
   * the names.
   */
  readonly #subjects = new Map<string, Map<string, Slot>>();
  /** The entries of `#subjects` that belong to each broker group. */
  readonly #groups = new Map<GroupKey | undefined, Set<Map<string, Slot>>>();
  readonly #onChange: (change: AlertChange) => void;
  #causeOf: (alert: Alert) => string | undefined = () => undefined;

  constructor(onChange: (change: AlertChange) => void) {
    this.#onChange = onChange;
  }

  /** Raises the alert, or renews its text. True the first time that this leader raises it. */
  raise<Name extends AlertName>(
    name: Name,
    subject: SubjectOf<Name>,
    message: string,
    now: Instant,
    backlogCause?: Cause,
  ): boolean {
    const before = this.#slotsOf(subject)?.get(name);
    const { severity, code = 'deviation' }: AlertEntry = ALERTS[name];
    const sinceWallMs = before?.alert.sinceWallMs ?? now.wallMs;
    const id = alertId(name, subject);
    const text = abridged(message, LIMITS.alertCharacters);
    const alert = {
      id,
      name,
      severity,
      code,
      subject,
      message: text,
      sinceWallMs,
      ...explainedBy(backlogCause),
    };
    this.#put(withCause(alert, before === undefined ? this.#causeOf(alert) : before.alert.causedBy));
    return before?.inheritedUntilMs !== null;
  }

  /** Clears the named alerts at once, even those taken over from the previous leader. The alert `except` is kept. */
  clear(names: AlertName | readonly AlertName[], subject: AlertSubject, except?: AlertName): void {
    for (const { alert } of this.#slotsOf(subject)?.values() ?? [])
      if (
        alert.name !== except &&
        (typeof names === 'string' ? alert.name === names : isNamed(alert, ...names))
      )
        this.#remove(alert);
  }

  /**
   * Raises the alert, or clears it if `message` is null. An alert from the previous leader stays for its recheck
   * time, because the rule of a new leader may not have watched long enough to find the condition.
   */
  set<Name extends AlertName>(
    name: Name,
    subject: SubjectOf<Name>,
    message: string | null,
    now: Instant,
  ): boolean {
    if (message !== null) return this.raise(name, subject, message, now);
    const slot = this.#slotsOf(subject)?.get(name);
    if (slot?.inheritedUntilMs === null) this.#remove(slot.alert);
    return false;
  }

  /**
   * Like {@link set}, for a rule that lists all its findings at once. `isOfRule` selects the alerts that it owns. A rule
   * that runs for each broker group names it, because a lost IDC leaves thousands of alerts about the others.
   */
  setAll(
    isOfRule: (alert: Alert) => boolean,
    findings: readonly AlertFinding[],
    now: Instant,
    group?: GroupKey,
  ): void {
    const found = new Set(findings.map(({ name, subject }) => alertId(name, subject)));
    for (const { alert, inheritedUntilMs } of this.#slots(group))
      if (inheritedUntilMs === null && isOfRule(alert) && !found.has(alert.id)) this.#remove(alert);
    for (const { name, subject, message, backlogCause } of findings)
      this.raise(name, subject, message, now, backlogCause);
  }

  /** Whether the alert is the previous leader's, and this leader has not raised it itself. */
  isInherited(name: AlertName, subject: AlertSubject): boolean {
    return (this.#slotsOf(subject)?.get(name)?.inheritedUntilMs ?? null) !== null;
  }

  /** Sets `causedBy` of all raised alerts, and of those that are raised until the next call. */
  attribute(causeOf: (alert: Alert) => string | undefined): void {
    this.#causeOf = causeOf;
    for (const slot of this.#slots()) slot.alert = withCause(slot.alert, causeOf(slot.alert));
  }

  /** Clears the matching alerts, for example those whose subject no longer exists. */
  clearWhere(matches: (alert: Alert) => boolean): void {
    for (const { alert } of this.#slots()) if (matches(alert)) this.#remove(alert);
  }

  /**
   * On a follower: stores the leader's alerts, and clears those that the leader's message covers but no
   * longer lists.
   */
  mirror(alerts: readonly Alert[], isCovered: (id: string) => boolean): void {
    const shown = new Set(alerts.map(({ id }) => id));
    this.clearWhere(({ id }) => isCovered(id) && !shown.has(id));
    for (const alert of alerts) this.#put(alert);
  }

  /** Called when this node becomes the leader: starts the recheck time of every mirrored alert. */
  inherit({ monotonicMs }: Instant, groups = 0): void {
    for (const slot of this.#slots())
      slot.inheritedUntilMs = monotonicMs + recheckMsOf(slot.alert.name, groups);
  }

  expireInherited({ monotonicMs }: Instant): void {
    for (const { alert, inheritedUntilMs } of this.#slots())
      if (inheritedUntilMs !== null && monotonicMs >= inheritedUntilMs) this.#remove(alert);
  }

  find(name: AlertName, subject: AlertSubject): Alert | null {
    return this.#slotsOf(subject)?.get(name)?.alert ?? null;
  }

  about(subject: AlertSubject): Alert[] {
    return [...(this.#slotsOf(subject)?.values() ?? [])].map(({ alert }) => alert);
  }

  /** All raised alerts, the newest first. */
  list(): Alert[] {
    return [...this.#slots()]
      .map(({ alert }) => alert)
      .sort((one, other) => other.sinceWallMs - one.sinceWallMs);
  }

  /** The alerts of one subject. This runs after every probe, so it builds no key while the board is empty. */
  #slotsOf(subject: AlertSubject): Map<string, Slot> | undefined {
    return this.#subjects.size === 0 ? undefined : this.#subjects.get(subjectKey(subject));
  }

  *#slots(group?: GroupKey): Generator<Slot> {
    const subjects = group === undefined ? this.#subjects.values() : (this.#groups.get(group) ?? []);
    for (const slots of subjects) yield* slots.values();
  }

  #put(alert: Alert): void {
    const key = subjectKey(alert.subject);
    const slots = this.#subjects.get(key) ?? new Map<string, Slot>();
    const isNew = !slots.has(alert.name);
    this.#subjects.set(key, slots.set(alert.name, { alert, inheritedUntilMs: null }));
    if (!isNew) return;
    const { group } = alert.subject;
    this.#groups.set(group, (this.#groups.get(group) ?? new Set()).add(slots));
    this.#onChange({ type: 'alertRaised', alert });
  }

  #remove(alert: Alert): void {
    const key = subjectKey(alert.subject);
    const slots = this.#subjects.get(key);
    slots?.delete(alert.name);
    if (slots?.size === 0) {
      const { group } = alert.subject;
      this.#subjects.delete(key);
      this.#groups.get(group)?.delete(slots);
      if (this.#groups.get(group)?.size === 0) this.#groups.delete(group);
    }
    this.#onChange({ type: 'alertCleared', alert });
  }
}
