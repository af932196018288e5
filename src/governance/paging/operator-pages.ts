/** Decides when an alert is sent to the operators' webhook, so that one failure pages the operators only once. */

import { type Alert, isCritical, isNamed, isTrouble, mostSevere } from '../../core/alerts/board.ts';
import { type AlertName, entryOf } from '../../core/alerts/catalogue.ts';
import {
  hasConsequences,
  mayFollowCutLine,
  mayFollowLostIdc,
  pageDelayMsOf,
} from '../../core/alerts/consequences.ts';
import { firstNames, groupBy } from '../../core/primitives/lists.ts';
import { PAGE_TIMES, PROMISED } from '../../core/primitives/paging-times.ts';

const SUBJECTS_NAMED = 3;

/** Whether the nodes are still finding out if an IDC is lost, if the line between the IDCs is cut, and if a successor runs. */
type Doubts = { readonly idc: boolean; readonly line: boolean; readonly successor: boolean };

export class OperatorPages {
  /** By alert id: the last `causedBy` that the alert had, and until when the alert is withheld if that cause ends. */
  #caused = new Map<string, { readonly causedBy: string; readonly untilWallMs: number }>();
  /** The causes that have ended, while a critical alert that followed from them is still withheld. */
  #standingIn = new Set<string>();

  /** Returns the alerts that have lasted long enough to be sent to the operators' webhook. */
  due(alerts: readonly Alert[], wallMs: number): ReadonlySet<Alert> {
    const before = this.#caused;
    const isCausePaged = alerts.some(
      (alert) => hasConsequences(alert) && wallMs - alert.sinceWallMs >= pageDelayMsOf(alert),
    );
    const untilWallMs = wallMs + (isCausePaged ? PAGE_TIMES.recoveryMs.paged : PAGE_TIMES.recoveryMs.unpaged);
    this.#caused = new Map();
    for (const { id, causedBy } of alerts) {
      const caused = causedBy === undefined ? before.get(id) : { causedBy, untilWallMs };
      if (caused !== undefined) this.#caused.set(id, caused);
    }
    const ids = new Set(alerts.map(({ id }) => id));
    const isYoung = (name: AlertName, withinMs: number): boolean =>
      alerts.some((alert) => isNamed(alert, name) && wallMs - alert.sinceWallMs < withinMs);
    const doubts = {
      idc: isYoung('nodeSilent', PAGE_TIMES.idcJudgedMs),
      line: isYoung('nodeLinkCut', PAGE_TIMES.lineJudgedMs),
      successor: isYoung('otherTier', PAGE_TIMES.successorJudgedMs),
    };
    // When a lost IDC or the line is back, its servers need a while to catch up. Meanwhile the alerts that the failure had caused are
    // still not sent to the operators.
    const isRecovering = ({ id }: Alert): boolean => {
      const caused = this.#caused.get(id);
      if (caused === undefined || ids.has(caused.causedBy)) return false;
      return wallMs < caused.untilWallMs;
    };
    const recovering = alerts.filter((alert) => isCritical(alert) && isRecovering(alert));
    this.#standingIn = new Set(recovering.flatMap(({ id }) => this.#caused.get(id)?.causedBy ?? []));
    return new Set(
      alerts.filter(
        (alert) => Math.max(0, wallMs - alert.sinceWallMs) >= waitMsOf(alert, doubts) && !isRecovering(alert),
      ),
    );
  }

  /** Whether the page of this cleared alert is all that the operators have about an outage, so that it has to stay open. */
  standsForOutage(id: string): boolean {
    return this.#standingIn.has(id);
  }
}

/**
 * Whether an alert concerns only an application's team, and not the operators. Two alerts about applications are
 * exceptions, because only an operator can answer `approvalRequested`, or tell a team that its webhook fails.
 */
export const isOnlyForTeam = (alert: Alert): boolean =>
  alert.subject.kind === 'application' && !isNamed(alert, 'approvalRequested', 'webhookFails');

/** How long an alert has to last before it is sent to the operators' webhook. It is Infinity if the alert is never sent. */
function waitMsOf(alert: Alert, doubts: Doubts): number {
  if (alert.subject.kind === 'application') return isOnlyForTeam(alert) ? Infinity : 0;
  if (alert.causedBy !== undefined || !isTrouble(alert) || isNamed(alert, 'webhookFails')) return Infinity;
  // Every restart of a server or a node raises some warnings for a moment.
  if (!isCritical(alert)) return PROMISED.warningMs;
  if (hasConsequences(alert)) return pageDelayMsOf(alert);
  // If a successor runs, this server is the rightful master, and `tierReplaced` is the one page for all groups.
  if (doubts.successor && isNamed(alert, 'secondMaster')) return PAGE_TIMES.successorJudgedMs;
  const passesMs = passesByItselfMs(alert);
  if (!mayFollowLostIdc(alert)) return passesMs;
  const isInDoubt = doubts.idc || (doubts.line && mayFollowCutLine(alert));
  const causeKnownMs = isInDoubt ? PAGE_TIMES.causeJudgedMs : PAGE_TIMES.causeSuspectedMs;
  return Math.max(causeKnownMs, passesMs);
}

/** For how long a healthy group can have this critical alert. */
function passesByItselfMs(alert: Alert): number {
  if (isNamed(alert, 'tooFewInSync', 'noRemoteMember')) return PAGE_TIMES.slaveFollowsMs;
  return isNamed(alert, 'masterBusy') ? PAGE_TIMES.burstMs : 0;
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
