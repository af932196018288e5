/**
 * Decides when a node calls the operators' webhook in the leader's place. Every node judges that from the replicated
 * queue of calls and its copy of the alerts, so it needs no request from a leader that may be unable to send one.
 * Several nodes may make the same call. The copies have the same ids, by which a receiver recognises them.
 */
import { STANDBY_TIMES } from '../alerts/paging-times.ts';
import { type Alert, isCritical, isNamed } from '../alerts/board.ts';
import { pageText } from '../alerts/page-text.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { Notice, NoticedAlert } from '../state/applications/notifications.ts';
import type { MetadataState } from '../state/state.ts';
import { callKey, isPage, nextCalls, noticed, OPERATORS, type WebhookCall } from './notices.ts';
import { OperatorPages } from './operator-pages.ts';

/** The most pages about unqueued alerts that a node keeps open. */
const MOST_OWN_PAGES = 20;

type State = Pick<MetadataState, 'applications' | 'silences' | 'notices'>;

export type StandbyView = {
  readonly state: State;
  readonly leader: NodeName | null;
  /** The last index of this node's log. */
  readonly lastIndex: number;
  readonly isCurrent: boolean;
  readonly nodes: {
    readonly self: NodeName;
    readonly nodes: readonly { readonly node: NodeName; readonly state: string }[];
  };
  /** This node's copy of the leader's alerts. */
  readonly alerts: readonly Alert[];
  readonly nodeAlerts: readonly Pick<Alert, 'name' | 'message'>[];
  /** The least time between two calls that the receiver's rate limit allows. */
  readonly gapMs: number;
};

/** The `order` of a call matters only in the replicated queue. */
const UNQUEUED = { order: 0 } as const;

/** How long this node leaves a call to the leader, and to the running followers whose names come before its own. */
function turnMsOf({ leader, nodes: { self, nodes } }: StandbyView): number {
  if (self === leader) return 0;
  const before = nodes.filter(({ node, state }) => node < self && node !== leader && state !== 'silent');
  return (before.length + 1) * STANDBY_TIMES.turnMs;
}

/** The ids of the alerts that are open in the operators' replicated queue. */
function queuedAlertIds({ notices }: State): Set<string> {
  const open = [...notices.values()].filter(
    ({ application, cleared }) => application === OPERATORS && cleared === null,
  );
  return new Set(open.map(({ alertId }) => alertId));
}

export class StandbyPager {
  readonly #pages = new OperatorPages();
  /** The pages that are not in the replicated queue, by their alert's id. They live only in this node's memory. */
  readonly #own = new Map<string, Notice>();
  /** Since when each critical alert has been due without a notice in the queue. */
  #unqueuedMs = new Map<string, number>();
  /** The first call of the replicated queue, and since when it has been the first. */
  #head: { readonly key: string; readonly sinceMs: number } | null = null;
  /** After this node has delivered a queued call, it makes the rest without a wait until the queue is empty. */
  #hasTakenOver = false;
  #currentSinceMs = Infinity;
  #withoutMajoritySinceMs = Infinity;

  /** Returns the calls that this node is to make now, in order. It is called about once a second. */
  calls(view: StandbyView, now: Instant): WebhookCall[] {
    const isolation = view.nodeAlerts.find((alert) =>
      isNamed(alert, 'noMajority', 'noLeader', 'nodeStalled'),
    );
    const isCurrent = view.isCurrent && isolation === undefined;
    this.#currentSinceMs = isCurrent ? Math.min(this.#currentSinceMs, now.monotonicMs) : Infinity;
    if (isolation !== undefined) this.#pageForIsolation(pageText(isolation, undefined), view.lastIndex, now);
    const replaced = view.nodeAlerts.find((alert) => isNamed(alert, 'tierReplaced'));
    if (replaced !== undefined) this.#pageForReplacement(pageText(replaced, undefined), now);
    if (isCurrent) {
      this.#withoutMajoritySinceMs = Infinity;
      this.#reviewOwnPages(view, now);
    }
    const own = [...this.#own.values()].flatMap((notice) =>
      (['raised', 'cleared'] as const).flatMap((event) => (notice[event] === null ? [] : { event, notice })),
    );
    // A node whose state is out of date would repeat calls that were delivered long ago.
    return isCurrent ? [...own, ...this.#overdueCalls(view, now)] : own;
  }

  /** Notes that the receiver has accepted these calls from this node. */
  delivered(calls: readonly WebhookCall[], state: State, { wallMs }: Instant): void {
    for (const { event, notice } of calls) {
      const own = this.#own.get(notice.alertId);
      if (own?.id === notice.id) {
        if (event === 'cleared') this.#own.delete(notice.alertId);
        else this.#own.set(notice.alertId, { ...own, raised: null });
      } else if (state.notices.has(notice.id)) {
        this.#hasTakenOver = true;
      } else if (event === 'raised' && own === undefined && !queuedAlertIds(state).has(notice.alertId)) {
        // Another node has cleared the alert while this copy was under way, and the copy may have reopened the incident.
        this.#own.set(notice.alertId, { ...notice, raised: null, cleared: { ...UNQUEUED, wallMs } });
      }
    }
  }

  #open(id: string, alert: NoticedAlert): void {
    this.#own.set(alert.alertId, { ...alert, id, raised: UNQUEUED, cleared: null });
  }

  /** All nodes of a replaced tier send the same id. Nothing clears this page, because the node never serves again. */
  #pageForReplacement(message: string, { wallMs }: Instant): void {
    const alertId = 'tierReplaced/tier';
    if (this.#own.has(alertId)) return;
    this.#open(alertId, {
      application: OPERATORS,
      alertId,
      name: 'tierReplaced',
      severity: 'critical',
      subject: {},
      message,
      sinceWallMs: wallMs,
    });
  }

  #pageForIsolation(message: string, lastIndex: number, now: Instant): void {
    // The first node of a new tier waits for the others, and has no majority to lose.
    if (lastIndex === 0) return;
    this.#withoutMajoritySinceMs = Math.min(this.#withoutMajoritySinceMs, now.monotonicMs);
    const forMs = now.monotonicMs - this.#withoutMajoritySinceMs;
    if (forMs < STANDBY_TIMES.withoutMajorityMs) return;
    const earlier = [...this.#own.values()].filter((page) => isNamed(page, 'noMajority'));
    if (earlier.some(({ cleared }) => cleared === null)) return;
    // While the receiver is down, only the newest of these pages waits for it.
    for (const { alertId, raised } of earlier) if (raised !== null) this.#own.delete(alertId);
    // Nodes that lose the majority together have the same log, so they send the same id. A later loss has another id,
    // and is not taken for a copy of a page that is still open.
    const alertId = `noMajority/tier/entry-${lastIndex}`;
    this.#open(alertId, {
      application: OPERATORS,
      alertId,
      name: 'noMajority',
      severity: 'critical',
      subject: {},
      message,
      sinceWallMs: Math.round(now.wallMs - forMs),
    });
  }

  /**
   * Clears this node's pages whose alert has ended, and opens one for each critical alert that the leader fails to
   * queue. That happens if the leader's worker has stopped, or if the replicated state is full.
   */
  #reviewOwnPages(view: StandbyView, { monotonicMs, wallMs }: Instant): void {
    const queued = queuedAlertIds(view.state);
    for (const [alertId, page] of this.#own) {
      if (queued.has(alertId)) this.#own.delete(alertId);
      else if (page.cleared === null && !view.alerts.some(({ id }) => id === alertId))
        this.#own.set(alertId, { ...page, cleared: { ...UNQUEUED, wallMs } });
    }
    const due = this.#pages.due(view.alerts.filter(isCritical), wallMs);
    const unqueued = [...due].filter(({ id }) => !queued.has(id) && !this.#own.has(id));
    this.#unqueuedMs = new Map(unqueued.map(({ id }) => [id, this.#unqueuedMs.get(id) ?? monotonicMs]));
    if (monotonicMs - this.#currentSinceMs < STANDBY_TIMES.caughtUpMs) return;
    const waitMs = STANDBY_TIMES.unqueuedMs + turnMsOf(view);
    for (const alert of unqueued) {
      const isOverdue = monotonicMs - (this.#unqueuedMs.get(alert.id) ?? monotonicMs) >= waitMs;
      if (isOverdue && this.#own.size < MOST_OWN_PAGES)
        this.#open(`${alert.id} ${alert.sinceWallMs}`, noticed(OPERATORS, alert));
    }
  }

  /** The calls of the replicated queue, if this node follows and the first of them has waited beyond its turn. */
  #overdueCalls(view: StandbyView, { monotonicMs, wallMs }: Instant): WebhookCall[] {
    const isLeader = view.leader === view.nodes.self;
    const calls = isLeader ? [] : (nextCalls(view.state, wallMs, () => view.alerts).get(OPERATORS) ?? []);
    const [first] = calls;
    if (first === undefined) {
      this.#head = null;
      this.#hasTakenOver = false;
      return [];
    }
    if (this.#head?.key !== callKey(first)) this.#head = { key: callKey(first), sinceMs: monotonicMs };
    const isUrgent = calls.some(({ event, notice }) => event === 'raised' && isPage(notice));
    const waitMs = view.gapMs + turnMsOf(view) + (isUrgent ? 0 : STANDBY_TIMES.notUrgentMs);
    return this.#hasTakenOver || monotonicMs - this.#head.sinceMs >= waitMs ? calls : [];
  }
}
