/**
 * What needs an operator, one line per group, code, cause and server concerned; raising the same alert again changes nothing
 * but its text.
 */
import type { ProbeOutcome } from '../detection/evidence.ts';
import type { AlertCode } from '../primitives/alert-code.ts';
import type { GroupKey, NodeName, ReplicaId } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';

/** What the coordinator shows of its unreplicated knowledge. */
export type EvidenceRow = {
  readonly vantage: NodeName;
  readonly group: GroupKey;
  readonly replica: ReplicaId;
  /** Newest outcome and how long ago it was seen. */
  readonly outcome: ProbeOutcome;
  readonly ageMs: number;
  /** Smoothed answer time; null before the first answer. */
  readonly answerMs: number | null;
  readonly standing: 'alive' | 'suspect' | 'unknown';
};

export type AlertView = {
  readonly group: GroupKey;
  readonly code: AlertCode;
  /** The server that it is about; null where it is about the whole group. */
  readonly replica: ReplicaId | null;
  /** A stable word that tells alerts of one code apart. Released clients refuse new codes, so causes are an open set. */
  readonly cause?: string | undefined;
  /** What is the matter, what is missing, and the exact command that helps. */
  readonly message: string;
  readonly sinceWallMs: number;
};

export type AlertSubject = Pick<AlertView, 'group' | 'code' | 'replica' | 'cause'>;

/** Whether a code means that the writes of a group stand still. */
const URGENT: Readonly<Record<AlertCode, boolean>> = {
  unprovable: true,
  shortage: true,
  automaticStopped: true,
  coolingDown: true,
  wouldHave: true,
  masterless: true,
  held: false,
  degraded: false,
  brokerRefused: false,
  deviation: false,
  duplicateName: false,
};

export const isUrgent = ({ code }: Pick<AlertView, 'code'>): boolean => URGENT[code];

/** The cause of the alert about a release of RocketMQ with a known fault. */
export const KNOWN_FAULT = 'knownFault';

/** A known fault is shown, and counts against nobody's health: it would hide every other warning until the upgrade. */
export const isTrouble = ({ cause }: Pick<AlertView, 'cause'>): boolean => cause !== KNOWN_FAULT;

const rankOf = (alert: AlertView): number => Number(isUrgent(alert)) + Number(isTrouble(alert));

/** At most `count`, urgent ones first and known faults last: a thousand slaves must not hide a stalled group. */
export const mostUrgent = (alerts: readonly AlertView[], count: number): AlertView[] =>
  alerts.toSorted((one, other) => rankOf(other) - rankOf(one)).slice(0, count);

const keyOf = ({ group, code, replica, cause }: AlertSubject): string =>
  `${group}#${code}#${replica ?? ''}#${cause ?? ''}`;

export function createAlertBoard() {
  const alerts = new Map<string, AlertView>();
  return {
    /** True when this alert was not up before. */
    raise(subject: AlertSubject, message: string, now: Instant): boolean {
      const before = alerts.get(keyOf(subject));
      const sinceWallMs = before?.sinceWallMs ?? now.wallMs;
      alerts.set(keyOf(subject), { ...subject, message, sinceWallMs });
      return before === undefined;
    },
    has: (subject: AlertSubject): boolean => alerts.has(keyOf(subject)),
    /** True when the alert was up. */
    lower: (subject: AlertSubject): boolean => alerts.delete(keyOf(subject)),
    dropGroup(group: GroupKey): void {
      for (const [key, alert] of alerts) if (alert.group === group) alerts.delete(key);
    },
    /** On a follower: what the leader shows, so that every node answers alike. */
    replace(shown: readonly AlertView[]): void {
      alerts.clear();
      for (const alert of shown) alerts.set(keyOf(alert), alert);
    },
    some: (matches: (alert: AlertView) => boolean): boolean => [...alerts.values()].some(matches),
    clear: (): void => alerts.clear(),
    list: (): AlertView[] => [...alerts.values()].sort((left, right) => right.sinceWallMs - left.sinceWallMs),
  };
}
