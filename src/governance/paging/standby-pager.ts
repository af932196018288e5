/**
 * Decides when a node calls the operators' webhook in the leader's place. Every node judges that from the replicated
 * queue of calls and its copy of the alerts, so it needs no request from a leader that may be unable to send one.
 * Several nodes may make the same call. The copies have the same ids, by which a receiver recognises them.
 */

import { type Alert, isCritical, isNamed } from '../../core/alerts/board.ts';
import { pageText } from '../../core/alerts/page-text.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import type { Instant } from '../../core/primitives/instant.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import { STANDBY_TIMES } from '../../core/primitives/paging-times.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { callKey, isPage, nextCalls, noticed, OPERATORS, type WebhookCall } from './notices.ts';
import { OperatorPages } from './operator-pages.ts';
import {
  isolationPageId,
  type OwnPage,
  OwnPages,
  type PageRecord,
  type PagingState,
  queuedNotices,
  REPLACEMENT_PAGE_ID,
  tierPage,
} from './own-pages.ts';

/** The most pages about unqueued alerts that a node keeps open. */
const MOST_UNQUEUED_PAGES = 20;

type State = PagingState & Pick<MetadataState, 'applications' | 'silences'>;

export type StandbyView = {
  readonly state: State;
  readonly leader: NodeName | null;
  /** The last index of this node's log. */
  readonly lastIndex: number;
  readonly isCurrent: boolean;
  readonly meetsPredecessor: boolean;
  readonly nodes: {
    readonly self: NodeName;
    readonly nodes: readonly { readonly node: NodeName; readonly state: string }[];
  };
  /** This node's copy of the leader's alerts. */
  readonly alerts: readonly Alert[];
  readonly nodeAlerts: readonly Pick<Alert, 'name' | 'message'>[];
  /** The least time between two calls that the receiver's rate limit allows. */
  readonly gapMs: number;
  /** A chat has no incidents, so it is not told of the end of a page that it may never have got. */
  readonly isChat: boolean;
};

/** How long this node leaves a call to the leader, and to the running followers whose names come before its own. */
function turnMsOf({ leader, nodes: { self, nodes } }: StandbyView): number {
  if (self === leader) return 0;
  const before = nodes.filter(({ node, state }) => node < self && node !== leader && state !== 'silent');
  return (before.length + 1) * STANDBY_TIMES.turnMs;
}

/** The names of the nodes that this node hears, and its own. */
const heardNodes = ({ nodes: { self, nodes } }: StandbyView): NodeName[] => [
  self,
  ...nodes.flatMap(({ node, state }) => (node === self || state === 'silent' ? [] : node)),
];

const replacementIn = ({ nodeAlerts }: StandbyView): Pick<Alert, 'name' | 'message'> | undefined =>
  nodeAlerts.find((alert) => isNamed(alert, 'tierReplaced'));

export class StandbyPager {
  readonly #pages = new OperatorPages();
  readonly #own: OwnPages;
  /** Since when each critical alert has been due without a notice in the queue. */
  #unqueuedMs = new Map<string, number>();
  /** The first call of the replicated queue, and since when it has been the first. */
  #head: { readonly key: string; readonly sinceMs: number } | null = null;
  /** After this node has delivered a queued call, it makes the rest without a wait until the queue is empty. */
  #hasTakenOver = false;
  #currentSinceMs = Infinity;
  #withoutMajoritySinceMs = Infinity;
  #stoppingSinceMs: number | null = null;
  /**
   * When to raise this tier's pages again, or null if no repetition is owed. `Infinity` means that the first repetition is
   * done, and that the second waits until the old nodes are gone.
   */
  #raiseAgainMs: number | null;

  /** `saved` is the last {@link record} of this node's previous process. */
  constructor(saved: PageRecord | null) {
    this.#own = new OwnPages(saved);
    this.#raiseAgainMs = saved?.owesRepetition === true ? -Infinity : null;
  }

  record(): PageRecord {
    return { ...this.#own.record(), owesRepetition: this.#raiseAgainMs !== null };
  }

  /** Returns the calls that this node is to make now, in order. It is called about once a second. */
  calls(view: StandbyView, now: Instant): WebhookCall[] {
    const isolation = view.nodeAlerts.find((alert) =>
      isNamed(alert, 'noMajority', 'noLeader', 'nodeStalled'),
    );
    const replaced = replacementIn(view);
    const isCurrent = view.isCurrent && isolation === undefined && replaced === undefined;
    this.#currentSinceMs = isCurrent ? Math.min(this.#currentSinceMs, now.monotonicMs) : Infinity;
    if (replaced !== undefined) this.#pageForReplacement(pageText(replaced, undefined), view, now);
    else if (isolation !== undefined) this.#pageForIsolation(isolation, view, now);
    if (isCurrent) {
      this.#withoutMajoritySinceMs = Infinity;
      this.#answerPredecessor(view, now);
      this.#own.follow(view.state, view.nodes.self, now.wallMs);
      this.#reviewOwnPages(view, now);
      this.#pageForUnqueued(view, now);
    }
    if (view.isChat) this.#own.forgetGuesses();
    // A node whose state is out of date would repeat calls that were delivered long ago.
    const overdue = isCurrent ? this.#overdueCalls(view, now) : [];
    // A receiver may refuse to resolve a page that it does not know. That must hold up no other call.
    const own = this.#own.calls();
    const onlyResolves = ({ notice }: WebhookCall): boolean => notice.raised === null;
    // Pages go before warnings, because a stopping node may have time for only a few calls.
    const resolving = sortedBy(own.filter(onlyResolves), ({ notice }) => Number(!isPage(notice)));
    return [...own.filter((call) => !onlyResolves(call)), ...overdue, ...resolving];
  }

  /** Notes that the receiver has accepted these calls from this node. */
  delivered(calls: readonly WebhookCall[], state: State, { wallMs }: Instant): void {
    for (const call of calls) {
      const { event, notice } = call;
      if (this.#own.delivered(call)) continue;
      if (state.notices.has(notice.id)) {
        this.#hasTakenOver = true;
        if (event === 'raised') this.#own.deliveredQueued(notice);
      } else if (
        event === 'raised' &&
        !this.#hasPage(notice.alertId) &&
        !queuedNotices(state).has(notice.alertId)
      ) {
        // Another node has cleared the alert while this copy was under way, and the copy may have reopened the incident.
        this.#own.resolveOnly('leftOpen', call.tierId ?? state.tierId, notice, wallMs);
      }
    }
  }

  /**
   * Called before the node's process ends. A node of a replaced tier is not meant to run again, so it resolves that tier's
   * pages first, and the last node also resolves `tierReplaced`. Returns whether the process should wait, and ask again.
   */
  stop(view: StandbyView, { monotonicMs, wallMs }: Instant): boolean {
    this.#stoppingSinceMs ??= monotonicMs;
    const isReplaced = replacementIn(view) !== undefined;
    // The node may have met the successor only since the worker's last tick.
    if (isReplaced) this.#resolveReplacedTier(view, wallMs);
    const page = this.#own
      .list()
      .find(({ kind, notice }) => kind === 'ofNode' && isNamed(notice, 'tierReplaced'));
    if (page === undefined) return isReplaced && this.#own.calls().length > 0;
    if (heardNodes(view).length === 1) this.#own.resolve(page, wallMs);
    // Another node will resolve the page. If this node is started again after that, it has to page anew.
    else if (monotonicMs - this.#stoppingSinceMs >= STANDBY_TIMES.othersStoppedMs) this.#own.forget(page);
    return true;
  }

  /**
   * The returning nodes of a replaced tier resolve the old tier's pages, which may have the same ids as this tier's pages.
   * So this tier raises its pages again soon after it meets the old nodes. The old nodes may reach the receiver late, so
   * this tier raises its pages once more when the old nodes are gone.
   */
  #answerPredecessor({ meetsPredecessor, state }: StandbyView, { monotonicMs }: Instant): void {
    if (meetsPredecessor) this.#raiseAgainMs ??= monotonicMs + STANDBY_TIMES.caughtUpMs;
    else if (this.#raiseAgainMs === Infinity) this.#raiseAgainMs = monotonicMs;
    if (this.#raiseAgainMs === null || monotonicMs < this.#raiseAgainMs) return;
    this.#raiseAgainMs = meetsPredecessor ? Infinity : null;
    this.#own.raiseAgain(state);
  }

  #hasPage(alertId: string): boolean {
    return this.#own.list().some(({ notice }) => notice.alertId === alertId);
  }

  #hasOpenPage(name: 'noMajority' | 'tierReplaced'): boolean {
    return this.#own.list().some(({ notice }) => isNamed(notice, name) && notice.cleared === null);
  }

  /** The nodes of a replaced tier resolve its pages, because its successor does not know them. */
  #resolveReplacedTier({ state }: StandbyView, wallMs: number): void {
    this.#own.noteSuccessor(state);
    this.#own.endTier(({ notice }) => !isNamed(notice, 'tierReplaced'), wallMs);
  }

  /** The nodes of a replaced tier open one page together, in place of all that their tier has open. */
  #pageForReplacement(message: string, view: StandbyView, { wallMs }: Instant): void {
    this.#resolveReplacedTier(view, wallMs);
    if (this.#stoppingSinceMs !== null || this.#hasOpenPage('tierReplaced')) return;
    const page = tierPage(REPLACEMENT_PAGE_ID, message, wallMs);
    this.#own.open('ofNode', view.state.tierId, `${page.alertId} ${wallMs}`, page);
  }

  #pageForIsolation(isolation: Pick<Alert, 'name' | 'message'>, view: StandbyView, now: Instant): void {
    // The first node of a new tier waits for the others, and has no majority to lose.
    if (view.lastIndex === 0) return;
    this.#withoutMajoritySinceMs = Math.min(this.#withoutMajoritySinceMs, now.monotonicMs);
    const forMs = now.monotonicMs - this.#withoutMajoritySinceMs;
    if (forMs < STANDBY_TIMES.withoutMajorityMs || this.#hasOpenPage('noMajority')) return;
    // A stalled node does not know whom it hears.
    const [first = view.nodes.self] = isNamed(isolation, 'nodeStalled') ? [] : heardNodes(view).sort();
    const page = tierPage(
      isolationPageId(first),
      pageText(isolation, undefined),
      Math.round(now.wallMs - forMs),
    );
    // Nodes that lose the majority together have the same log. A later loss has a longer one, and is not taken for a copy.
    this.#own.open('ofNode', view.state.tierId, `${page.alertId} ${view.lastIndex}`, page);
  }

  /** Resolves this node's pages whose cause is gone, and forgets those that are the replicated queue's again. */
  #reviewOwnPages(view: StandbyView, now: Instant): void {
    const queued = queuedNotices(view.state);
    for (const page of this.#own.list()) {
      const { alertId, raised } = page.notice;
      switch (page.kind) {
        case 'ofNode':
          // A node that was cut off from the receiver too must not wake anybody when it returns.
          if (raised === null) this.#own.resolve(page, now.wallMs);
          else this.#own.resolveOnly('guessed', page.tierId, page.notice, now.wallMs);
          break;
        case 'unqueued':
          if (queued.has(alertId)) this.#own.forget(page);
          else if (this.#hasEnded(page, view, now)) this.#own.resolve(page, now.wallMs);
          break;
        case 'reopened':
          if (!queued.has(alertId)) this.#own.resolveOnly('leftOpen', page.tierId, page.notice, now.wallMs);
          else if (raised === null) this.#own.forget(page);
          break;
        case 'leftOpen':
          if (queued.has(alertId) && page.tierId === view.state.tierId) this.#own.forget(page);
          break;
        case 'guessed':
          break;
      }
    }
  }

  /** After a restart of all nodes, the leader needs a while to raise an alert again. */
  #hasEnded({ notice }: OwnPage, { alerts }: StandbyView, now: Instant): boolean {
    return this.#isCaughtUp(now) && !alerts.some(({ id }) => id === notice.alertId);
  }

  #isCaughtUp({ monotonicMs }: Instant): boolean {
    return monotonicMs - this.#currentSinceMs >= STANDBY_TIMES.caughtUpMs;
  }

  /**
   * Opens a page for each critical alert that the leader fails to queue. That happens if the leader's worker has stopped,
   * or if the replicated state is full.
   */
  #pageForUnqueued(view: StandbyView, now: Instant): void {
    const { monotonicMs, wallMs } = now;
    const queued = queuedNotices(view.state);
    const due = this.#pages.due(view.alerts.filter(isCritical), wallMs);
    const unqueued = [...due].filter(({ id }) => !queued.has(id) && !this.#hasPage(id));
    this.#unqueuedMs = new Map(unqueued.map(({ id }) => [id, this.#unqueuedMs.get(id) ?? monotonicMs]));
    if (!this.#isCaughtUp(now)) return;
    const waitMs = STANDBY_TIMES.unqueuedMs + turnMsOf(view);
    const overdue = unqueued.filter(
      ({ id }) => monotonicMs - (this.#unqueuedMs.get(id) ?? monotonicMs) >= waitMs,
    );
    const room = MOST_UNQUEUED_PAGES - this.#own.list().filter(({ kind }) => kind === 'unqueued').length;
    for (const alert of overdue.slice(0, Math.max(0, room)))
      this.#own.open(
        'unqueued',
        view.state.tierId,
        `${alert.id} ${alert.sinceWallMs}`,
        noticed(OPERATORS, alert),
      );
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
