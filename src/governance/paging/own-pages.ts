/**
 * The pages that a node opens and resolves by itself, outside the replicated queue, and what it has to remember so that
 * no page stays open for ever. The node keeps this record in a file, which outlasts a restart and `member recover`.
 */
import { z } from 'zod';
import { alertId } from '../../core/alerts/board.ts';
import { aboutIdc } from '../../core/alerts/subject.ts';
import { type NodeName, nodeName } from '../../core/primitives/identifiers.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import { type Notice, type NoticedAlert, noticeSchema } from '../../core/state/applications/notifications.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { Replicated } from '../../core/state/state-parts.ts';
import { isPage, OPERATORS, type WebhookCall } from './notices.ts';

const OWN_PAGE_LIMITS = {
  /** The most open alerts of the replicated queue that a node remembers. Critical ones go first. */
  queued: 200,
  /** The most pages that a node keeps. While the receiver is down, the oldest calls that resolve a page are dropped. */
  pages: 500,
} as const;
/** A tier with this many voters has replaced the nodes that a recovery has left behind. */
const WHOLE_TIER = 3;

/** A node makes the ids and texts of its own pages, and no limit of the replicated queue may make its file unreadable. */
const keptNoticeSchema = noticeSchema.extend({ id: z.string(), message: z.string() });

const ownPageSchema = z.object({
  /**
   * - `ofNode`: the node lacks a majority, or its tier is replaced.
   * - `unqueued`: the leader fails to queue the alert.
   * - `reopened`: the node has resolved an alert that the queue has open.
   * - `leftOpen`: nobody else will resolve the page.
   * - `guessed`: the page may be open, but nothing shows that the receiver ever got it.
   */
  kind: z.enum(['ofNode', 'unqueued', 'reopened', 'leftOpen', 'guessed']),
  /** PagerDuty's key of an incident includes the id of the tier that has opened it. */
  tierId: z.string().nullable(),
  notice: keptNoticeSchema,
});
export type OwnPage = Replicated<typeof ownPageSchema>;

export const pageRecordSchema = z.object({
  pages: z.array(ownPageSchema),
  /** The tier that the next two fields describe, as of the last time that this node's state was up to date. */
  tierId: z.string().nullable(),
  /** `sinceIndex` changes when a node is replaced. */
  voters: z.array(z.object({ name: z.string(), sinceIndex: z.number() })),
  /**
   * The alerts of the replicated queue that the receiver may have open. `raised` is null if the alert is known to be
   * delivered. Otherwise the alert was the next to be sent.
   */
  queued: z.array(keptNoticeSchema),
  /** The ids of the alerts that this node has resolved since then. */
  resolved: z.array(z.string()),
  /** The tier for which this node's tier has stopped. */
  successorId: z.string().nullable(),
  /** The node has met nodes of a replaced tier, and still has to raise the pages that those nodes may have resolved. */
  owesRepetition: z.boolean().optional(),
});
export type PageRecord = Replicated<typeof pageRecordSchema>;

export type PagingState = Pick<
  MetadataState,
  'notices' | 'tierId' | 'members' | 'predecessors' | 'successor'
>;

/** The `order` of a call matters only in the replicated queue. */
const UNQUEUED = { order: 0 } as const;

/** The nodes that hear each other without a majority name the first of them, so that they open one page. */
export const isolationPageId = (firstNode: string): string => `noMajority/tier/${firstNode}`;
export const REPLACEMENT_PAGE_ID = 'tierReplaced/tier';

export const tierPage = (pageId: string, message: string, sinceWallMs: number): NoticedAlert => ({
  application: OPERATORS,
  alertId: pageId,
  name: pageId.slice(0, pageId.indexOf('/')),
  severity: 'critical',
  subject: {},
  message,
  sinceWallMs,
});

/** The open alerts of the operators' replicated queue, by their id. */
export function queuedNotices({ notices }: Pick<PagingState, 'notices'>): Map<string, Notice> {
  const open = [...notices.values()].filter(
    ({ application, cleared }) => application === OPERATORS && cleared === null,
  );
  return new Map(open.map((notice) => [notice.alertId, notice]));
}

const keyOf = (tierId: string | null, pageId: string): string => `${tierId} ${pageId}`;

export class OwnPages {
  readonly #pages = new Map<string, OwnPage>();
  #tierId: string | null;
  #voters: PageRecord['voters'];
  #queued: PageRecord['queued'];
  readonly #resolved: Set<string>;
  #successorId: string | null;

  constructor(saved: PageRecord | null) {
    for (const page of saved?.pages ?? []) this.#put(page);
    this.#tierId = saved?.tierId ?? null;
    this.#voters = saved?.voters ?? [];
    this.#queued = saved?.queued ?? [];
    this.#resolved = new Set(saved?.resolved);
    this.#successorId = saved?.successorId ?? null;
  }

  record(): PageRecord {
    return {
      pages: this.list(),
      tierId: this.#tierId,
      voters: this.#voters,
      queued: this.#queued,
      resolved: [...this.#resolved],
      successorId: this.#successorId,
    };
  }

  list(): OwnPage[] {
    return [...this.#pages.values()];
  }

  calls(): WebhookCall[] {
    return this.list().flatMap(({ kind, notice, tierId }) => {
      const mayBeUnknown = kind === 'guessed' || kind === 'leftOpen';
      return (['raised', 'cleared'] as const).flatMap((event) =>
        notice[event] === null ? [] : { event, notice, mayBeUnknown, ...(tierId !== null && { tierId }) },
      );
    });
  }

  /** `id` tells this call from an earlier one about the same alert. */
  open(kind: OwnPage['kind'], tierId: string | null, id: string, alert: NoticedAlert): void {
    this.#put({ kind, tierId, notice: { ...alert, id, raised: UNQUEUED, cleared: null } });
  }

  resolve(page: OwnPage, wallMs: number): void {
    if (page.notice.cleared === null)
      this.#put({ ...page, notice: { ...page.notice, cleared: { ...UNQUEUED, wallMs } } });
  }

  /** Sends only the call that resolves the notice. */
  resolveOnly(
    kind: 'leftOpen' | 'guessed',
    tierId: string | null,
    notice: NoticedAlert & { id: string },
    wallMs: number,
  ): void {
    this.#put({ kind, tierId, notice: { ...notice, raised: null, cleared: { ...UNQUEUED, wallMs } } });
  }

  forget({ tierId, notice }: OwnPage): void {
    this.#pages.delete(keyOf(tierId, notice.alertId));
  }

  forgetGuesses(): void {
    for (const page of this.list()) if (page.kind === 'guessed') this.forget(page);
  }

  /** Notes that the receiver has accepted this call. Returns false if the call is not one of these pages. */
  delivered({ event, notice, tierId }: WebhookCall): boolean {
    const page = this.#pages.get(keyOf(tierId ?? null, notice.alertId));
    if (page?.notice.id !== notice.id) return false;
    if (event === 'raised') {
      this.#put({ ...page, notice: { ...page.notice, raised: null } });
    } else {
      this.forget(page);
      if (this.#resolved.size < OWN_PAGE_LIMITS.pages) this.#resolved.add(notice.alertId);
    }
    return true;
  }

  /** Notes that this node has delivered an alert of the replicated queue. It may never see the queue's record of that. */
  deliveredQueued(notice: Notice): void {
    this.#remember([...this.#queued.filter(({ id }) => id !== notice.id), { ...notice, raised: null }]);
  }

  /**
   * Resolves all that the tier has open, because the tier has ended. What it has not delivered yet is out of date, and is
   * not raised.
   */
  endTier(isOfTier: (page: OwnPage) => boolean, wallMs: number): void {
    for (const page of this.list())
      if (page.notice.cleared === null && isOfTier(page))
        this.resolveOnly('leftOpen', page.tierId, page.notice, wallMs);
    // A receiver drops a call whose id it has seen. So these calls differ in their ids from the queue's own, which is made
    // if the tier goes on after all. A guess may arrive before the page itself, which then has to be resolved again. So a
    // guess must not use up the id of that later call.
    for (const notice of this.#queued)
      if (notice.raised === null)
        this.resolveOnly('leftOpen', this.#tierId, { ...notice, id: `${notice.id} withdrawn` }, wallMs);
      else this.resolveOnly('guessed', this.#tierId, { ...notice, id: `${notice.id} guessed` }, wallMs);
    this.#queued = [];
  }

  /** Raises the open pages about groups again, because another tier's node may have resolved pages with the same ids. */
  raiseAgain(state: PagingState): void {
    for (const [pageId, notice] of queuedNotices(state))
      if (isPage(notice) && notice.subject.group !== undefined && this.#resolved.size < OWN_PAGE_LIMITS.pages)
        this.#resolved.add(pageId);
  }

  /** Once the stop for a successor is committed, the queue is final. It may have alerts that this node has not seen yet. */
  noteSuccessor(state: PagingState): void {
    const successorId = state.successor?.rank.id ?? this.#successorId;
    if (successorId === this.#successorId) return;
    this.#successorId = successorId;
    const unresolved = this.#mayBeOpen(state).filter(
      (notice) =>
        !this.#resolved.has(notice.alertId) && !this.#pages.has(keyOf(this.#tierId, notice.alertId)),
    );
    this.#remember([...this.#queued, ...unresolved]);
  }

  /** Compares the record with a state that is up to date. */
  follow(state: PagingState, self: NodeName, wallMs: number): void {
    const { tierId, members } = state;
    const voters = [...members.values()]
      .filter(({ isLearner }) => !isLearner)
      .map(({ name, sinceIndex = 0 }) => ({ name, sinceIndex }));
    if (this.#tierId === tierId) this.#followVoters(state, self, voters, wallMs);
    else if (this.#tierId !== null) this.#followRecovery(state, self, wallMs);
    this.#followResumption(voters, wallMs);
    const open = queuedNotices(state);
    for (const pageId of this.#resolved) {
      const notice = open.get(pageId);
      // The receiver may already have a call that the queue has not recorded yet.
      if (notice !== undefined && notice.raised !== null) continue;
      this.#resolved.delete(pageId);
      if (notice !== undefined) this.open('reopened', tierId, `${notice.id} ${wallMs}`, notice);
    }
    this.#remember(this.#mayBeOpen(state));
    this.#tierId = tierId;
    this.#voters = voters;
  }

  /** The lost nodes may never run again, so the survivor also resolves what they have probably paged. */
  #followRecovery({ tierId, members }: PagingState, self: NodeName, wallMs: number): void {
    this.endTier((page) => page.tierId !== tierId, wallMs);
    const site = members.get(self)?.site;
    if (site !== undefined) this.#guess(this.#tierId, alertId('idcLost', aboutIdc(site)), wallMs);
    for (const { name } of this.#voters) this.#guess(this.#tierId, isolationPageId(name), wallMs);
  }

  /** The tier works again, so its successor was given up. One of the voters was recovered, and has paged for being alone. */
  #followResumption(voters: PageRecord['voters'], wallMs: number): void {
    if (this.#successorId === null) return;
    for (const { name } of voters)
      this.#guess(this.#successorId, alertId('oneSiteOnly', { kind: 'node', node: nodeName(name) }), wallMs);
    this.#successorId = null;
  }

  /**
   * A node that was replaced or removed has lost its own record. It may also be the survivor of a recovery that was given
   * up, which has resolved this tier's pages.
   */
  #followVoters(state: PagingState, self: NodeName, voters: PageRecord['voters'], wallMs: number): void {
    const { tierId, predecessors } = state;
    const missingIn = (others: PageRecord['voters']) => (one: PageRecord['voters'][number]) =>
      !others.some(({ name, sinceIndex }) => name === one.name && sinceIndex === one.sinceIndex);
    const gone = this.#voters.filter(missingIn(voters));
    for (const { name } of gone) this.#guess(tierId, isolationPageId(name), wallMs);
    const firstRemaining = this.#voters.find((voter) => !gone.includes(voter));
    if (gone.length > 0 && firstRemaining?.name === self) this.raiseAgain(state);
    const predecessor = predecessors.at(-1);
    if (predecessor !== undefined && this.#voters.length < WHOLE_TIER && voters.length >= WHOLE_TIER)
      this.#guess(predecessor, REPLACEMENT_PAGE_ID, wallMs);
  }

  /** The alerts of the replicated queue that the receiver has open, or may have. */
  #mayBeOpen({ notices }: PagingState): Notice[] {
    const deliveredIds = new Set(this.#queued.flatMap(({ id, raised }) => (raised === null ? id : [])));
    const ofOperators = [...notices.values()]
      .filter(({ application }) => application === OPERATORS)
      .map((notice) => (deliveredIds.has(notice.id) ? { ...notice, raised: null } : notice));
    // A node records each call before it makes the next. So only the first waiting page can have arrived without a record.
    const waitingPages = ofOperators.filter((notice) => notice.raised !== null && isPage(notice));
    const first = sortedBy(waitingPages, ({ raised }) => raised?.order ?? 0).slice(0, 1);
    return [...first, ...ofOperators.filter(({ raised }) => raised === null)];
  }

  #remember(notices: PageRecord['queued']): void {
    this.#queued = sortedBy(notices, (notice) => Number(!isPage(notice))).slice(0, OWN_PAGE_LIMITS.queued);
  }

  #guess(tierId: string | null, pageId: string, wallMs: number): void {
    if (this.#pages.has(keyOf(tierId, pageId))) return;
    const alert = tierPage(pageId, 'If a former node has sent this page, its cause is gone.', wallMs);
    this.resolveOnly('guessed', tierId, { ...alert, id: `${pageId} ${wallMs}` }, wallMs);
  }

  #put(page: OwnPage): void {
    this.#pages.set(keyOf(page.tierId, page.notice.alertId), page);
    if (this.#pages.size <= OWN_PAGE_LIMITS.pages) return;
    const oldest = this.list().find(({ notice }) => notice.cleared !== null);
    if (oldest !== undefined) this.forget(oldest);
  }
}
