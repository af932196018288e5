/** Decides when the operators' webhook hears of an alert, so that one failure is one page. */
import { type Alert, isCritical, isNamed, isTrouble, mostSevere } from '../alerts/board.ts';
import { entryOf } from '../alerts/catalogue.ts';
import { mayFollowLostIdc } from '../alerts/consequences.ts';
import { firstNames, groupBy } from '../primitives/lists.ts';
import { NOTIFICATION_LIMITS } from '../state/applications/notifications.ts';

/** A notice keeps its first text, so that of `idcLost` waits until the failovers have ended or are known to be blocked. */
const FAILOVERS_MS = 10_000;
/** A node counts as silent this soon after its IDC was lost. */
const NODE_SILENT_MS = 2_000;
/** If the IDC of a silent node is lost, `idcLost` is raised within this time. */
const IDC_JUDGED_MS = 10_000;
/** Every election, also a planned one, leaves the new master alone in sync until a slave follows it. */
const SLAVE_FOLLOWS_MS = 12_000;
const SUBJECTS_NAMED = 3;

export class OperatorPages {
  /** The cause that each raised alert last had, and when it last had it. */
  #caused = new Map<string, { readonly causedBy: string; readonly wallMs: number }>();

  /** The alerts that the operators should have heard of by now. */
  due(alerts: readonly Alert[], wallMs: number): ReadonlySet<Alert> {
    const before = this.#caused;
    this.#caused = new Map();
    for (const { id, causedBy } of alerts) {
      const caused = causedBy === undefined ? before.get(id) : { causedBy, wallMs };
      if (caused !== undefined) this.#caused.set(id, caused);
    }
    const ids = new Set(alerts.map(({ id }) => id));
    const isIdcInDoubt = alerts.some(
      (alert) => isNamed(alert, 'nodeSilent') && wallMs - alert.sinceWallMs < IDC_JUDGED_MS,
    );
    // When an IDC is back, its servers need a while to catch up. Their alerts are no news meanwhile.
    const isRecovering = ({ id }: Alert): boolean => {
      const caused = this.#caused.get(id);
      if (caused === undefined || ids.has(caused.causedBy)) return false;
      return wallMs - caused.wallMs < NOTIFICATION_LIMITS.operatorsWarningMs;
    };
    return new Set(
      alerts.filter(
        (alert) =>
          Math.max(0, wallMs - alert.sinceWallMs) >= waitMsOf(alert, isIdcInDoubt) && !isRecovering(alert),
      ),
    );
  }
}

/** Only an operator can answer an application's request, or tell a team that its webhook fails. */
export const isOnlyForTeam = (alert: Alert): boolean =>
  alert.subject.kind === 'application' && !isNamed(alert, 'approvalRequested', 'webhookFails');

/** How long an alert has to last before the operators hear of it. Infinite if they never do. */
function waitMsOf(alert: Alert, isIdcInDoubt: boolean): number {
  if (alert.subject.kind === 'application') return isOnlyForTeam(alert) ? Infinity : 0;
  if (alert.causedBy !== undefined || !isTrouble(alert) || isNamed(alert, 'webhookFails')) return Infinity;
  // Every restart of a server or a node raises some warnings for a moment.
  if (!isCritical(alert)) return NOTIFICATION_LIMITS.operatorsWarningMs;
  if (isNamed(alert, 'idcLost')) return FAILOVERS_MS;
  if (!mayFollowLostIdc(alert)) return 0;
  const causeKnownMs = isIdcInDoubt ? NODE_SILENT_MS + IDC_JUDGED_MS : NODE_SILENT_MS;
  return isNamed(alert, 'tooFewInSync') ? Math.max(causeKnownMs, SLAVE_FOLLOWS_MS) : causeKnownMs;
}

/** One line for each kind of alert that follows from the alert `id`, the most severe first. */
export function consequenceLines(id: string, alerts: readonly Alert[]): string[] {
  const consequences = alerts.filter(({ causedBy }) => causedBy === id);
  const byKind = groupBy(
    mostSevere(consequences, consequences.length),
    ({ name, severity }) => `${severity.toUpperCase()}: ${entryOf(name)?.meaning ?? name}`,
  );
  return [...byKind].map(([kind, alike]) => {
    const subjects = alike.flatMap(({ subject }) => subject.server ?? subject.node ?? subject.group ?? []);
    return `${kind} (${firstNames(subjects.sort(), SUBJECTS_NAMED)})`;
  });
}
