/**
 * One broker that registers over HTTP: its last report, its orders (the role that it is to take), and the heartbeats
 * whose answers are being held (long polling).
 *
 * - A process gets only orders for its own run id that are newer than those it last confirmed.
 * - If this node has no orders for the broker, the broker keeps its role. One that has never had orders is fenced: it
 *   is told to acknowledge no writes.
 * - One action runs at a time. It is done when a heartbeat confirms its orders and the report matches them.
 */

import type { ServerReport } from '../core/detection/evidence.ts';
import type { WatchTarget } from '../core/leader/effects.ts';
import type { Heartbeat, HeartbeatOrders } from '../core/leader/requests.ts';
import type { TimerPort } from '../core/node/ports.ts';
import type { Incarnation } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import type { ControlAction, ControlOutcome } from '../core/promotion/control.ts';
import { UNTRUNCATED } from '../core/promotion/truncation.ts';
import {
  fencedAt,
  type HeartbeatGroupView,
  leaseOf,
  type OrderAction,
  type OrderedState,
  orderedState,
  stateReported,
} from './orders.ts';
import type { ReportCheck } from './report-check.ts';

type Failed = Extract<ControlOutcome, { kind: 'failed' }>;

const mismatch = (detail: string): Failed => ({ kind: 'failed', reason: 'mismatch', detail });

/** Checks the action's preconditions against the broker's report. Returns null if they hold. */
function refuseBefore(action: ControlAction, report: ServerReport): Failed | null {
  if ('expectedIncarnation' in action && action.expectedIncarnation !== report.incarnation) {
    return mismatch(`it is incarnation ${report.incarnation}, expected ${action.expectedIncarnation}`);
  }
  // Such a broker must not get the next lineage either: its `kept` would then fit, although its log is still wrong.
  if (action.kind === 'attach' && report.lineage === UNTRUNCATED) {
    const detail =
      'it took a new lineage, but its `kept` does not show that it truncated its log first, so it needs an empty log';
    return { kind: 'failed', reason: 'refused', detail };
  }
  if (action.kind === 'promote' && report.offset < action.minimumOffset) {
    return mismatch(`its offset is ${report.offset}, expected at least ${action.minimumOffset}`);
  }
  return null;
}

/** Whether an action succeeded, judged by the broker's report in the first heartbeat that confirms the action. */
function outcomeAfter(action: ControlAction, report: ServerReport): ControlOutcome {
  const refusal = refuseBefore(action, report);
  if (refusal !== null) return refusal;
  const problem = contradiction(action, report);
  return problem === null ? { kind: 'done', report } : mismatch(problem);
}

function contradiction(action: ControlAction, report: ServerReport): string | null {
  switch (action.kind) {
    case 'revoke':
      return report.role === 'master' || report.follows !== null
        ? 'the broker confirmed the fence, but reports that it still is a master or follows one'
        : null;
    case 'promote':
      if (report.role !== 'master')
        return 'the broker confirmed its promotion, but reports that it is a slave';
      return report.epoch === null || report.epoch === action.epoch
        ? null
        : `it reports epoch ${report.epoch}, expected ${action.epoch}`;
    case 'attach':
      return report.role === 'slave' && report.follows?.address === action.masterAddress
        ? null
        : `the broker confirmed that it follows ${action.masterAddress}, but reports otherwise`;
    case 'grant':
    case 'pauseWrites':
    case 'resumeWrites':
    case 'identify':
    case 'take':
    case 'inspect':
    case 'align':
    case 'upkeep':
    case 'check':
    case 'keepTail':
    case 'release':
    case 'restoreUsers':
    case 'chooseLogins':
      return null;
    default:
      return action satisfies never;
  }
}

/**
 * The id of orders is `<term>.<steerId>`, where `steerId` numbers the leader's control actions. Brokers treat it as
 * opaque. From the term, a deposed leader sees that the broker follows a newer leader, and leaves it alone.
 * Invariant: orders apply to one run of the broker's process only.
 */
type OrdersId = { readonly term: number; readonly steerId: number };

/** The id of the first orders for a broker process that has just started. They tell it to acknowledge no writes. */
const BOOT_ORDERS: OrdersId = { term: 0, steerId: 0 };

const ordersText = ({ term, steerId }: OrdersId): string => `${term}.${steerId}`;

/** Returns null if the text is not an id that a node wrote. */
function parseOrdersText(text: string | null): OrdersId | null {
  const match = /^(\d{1,15})\.(\d{1,15})$/.exec(text ?? '');
  return match === null ? null : { term: Number(match[1]), steerId: Number(match[2]) };
}

const isNewer = (one: OrdersId, other: OrdersId | null): boolean =>
  other === null || one.term > other.term || (one.term === other.term && one.steerId > other.steerId);

/**
 * A broker has to send its next heartbeat within this fraction of the detection time, including the time for which its
 * answer was held.
 */
const HEARD_WITHIN_DETECTION = 1 / 3;

type Orders = { readonly id: OrdersId; readonly incarnation: Incarnation; readonly state: OrderedState };

type UnderWay = {
  readonly id: OrdersId;
  readonly action: OrderAction;
  readonly settle: (outcome: ControlOutcome) => void;
};

type Held = {
  readonly heartbeat: Heartbeat;
  readonly sinceMs: number;
  readonly answer: (orders: HeartbeatOrders) => void;
  readonly cancelTimer: () => void;
};

type BrokerContext = {
  readonly nowMs: () => number;
  readonly timers: TimerPort;
  readonly group: () => HeartbeatGroupView;
};

export class HttpBroker {
  readonly target: WatchTarget;
  readonly #context: BrokerContext;
  /**
   * The time of the last heartbeat, or, before the first, the time when this node began to watch the broker. Silence
   * counts from here.
   */
  heardMs: number;
  silenceToldMs: number | null = null;
  /**
   * The lineage and `kept` that showed a missing truncation. The verdict is remembered, because the epoch records that
   * show it are dropped when the group resumes after a restart.
   */
  refutedClaim: string | null = null;
  /** The check of the reports of the broker's current process. */
  reportCheck: ReportCheck | null = null;
  #heartbeat: Heartbeat | null = null;
  #orders: Orders | null = null;
  #underWay: UnderWay | null = null;
  #held: Held[] = [];
  readonly #nextHeard = new Set<(report: ServerReport) => void>();

  constructor(target: WatchTarget, context: BrokerContext) {
    this.target = target;
    this.#context = context;
    this.heardMs = context.nowMs();
  }

  get report(): ServerReport | null {
    return this.#heartbeat?.report ?? null;
  }

  get #heardWithinMs(): number {
    return Math.floor(this.target.detectionMs * HEARD_WITHIN_DETECTION);
  }

  /** Records the report of a heartbeat, whether or not this node holds its answer. */
  note(heartbeat: Heartbeat): void {
    this.heardMs = this.#context.nowMs();
    this.silenceToldMs = null;
    this.#heartbeat = heartbeat;
    for (const notify of this.#nextHeard) notify(heartbeat.report);
    this.#nextHeard.clear();
    this.#placeOrders(heartbeat);
    this.#judge(heartbeat);
  }

  /** Answers at once if there are new orders. Otherwise it waits for new orders, or until the hold time is over. */
  hold(heartbeat: Heartbeat): Promise<HeartbeatOrders> {
    const sinceMs = this.#context.nowMs();
    const news = this.#newsFor(heartbeat);
    const holdMs = Math.min(heartbeat.holdMs, this.#heardWithinMs);
    if (news !== null || holdMs === 0) {
      return Promise.resolve(this.#answerFor(heartbeat, news, this.#heardWithinMs));
    }
    if (this.#held.length >= LIMITS.heartbeatsHeldPerReplica) this.#release(this.#held.slice(0, 1));
    return new Promise((answer) => {
      const cancelTimer = this.#context.timers.after(holdMs, () => this.#release([held]));
      const held: Held = { heartbeat, sinceMs, answer, cancelTimer };
      this.#held.push(held);
    });
  }

  /** Answers held heartbeats so that the broker sends the next one, and returns its report. Null after `timeoutMs`. */
  async nextReport(timeoutMs: number): Promise<ServerReport | null> {
    if (this.#nextHeard.size >= LIMITS.waitingPerReplica) return null;
    return new Promise((resolve) => {
      const notify = (report: ServerReport): void => {
        cancel();
        resolve(report);
      };
      const cancel = this.#context.timers.after(timeoutMs, () => {
        this.#nextHeard.delete(notify);
        resolve(null);
      });
      this.#nextHeard.add(notify);
      this.letGo();
    });
  }

  /** Orders the action and resolves when the broker has carried it out, or when it is abandoned. */
  order(id: OrdersId, action: OrderAction): Promise<ControlOutcome> {
    return new Promise((settle) => {
      this.#underWay = { id, action, settle };
      if (this.#heartbeat !== null) this.#placeOrders(this.#heartbeat);
    });
  }

  /** Ends the wait for the action under way. Its orders stay, so the broker may still carry it out. */
  abandon(outcome: ControlOutcome): void {
    const { settle } = this.#underWay ?? {};
    this.#underWay = null;
    settle?.(outcome);
  }

  /** The broker left its group and gets no further orders. */
  release(): void {
    this.#orders = null;
  }

  /** Answers all held heartbeats and asks for the next one at once. */
  letGo(): void {
    this.#release(this.#held, 0);
  }

  /**
   * Creates the orders of the current action for the broker's current process, and answers held heartbeats with them.
   */
  #placeOrders(newest: Heartbeat): void {
    const { report } = newest;
    const underWay = this.#underWay;
    if (underWay === null) return;
    const placed = this.#orders;
    const isPlaced = placed !== null && placed.id === underWay.id;
    // A `revoke` applies to whichever process of the broker is running, so it is ordered again after a restart. Every
    // other action names the run id that it is meant for.
    if (isPlaced && placed.incarnation === report.incarnation) return;
    const refusal = refuseBefore(underWay.action, report);
    if (refusal !== null) {
      this.abandon(refusal);
      return;
    }
    // Orders from an earlier term of this node are outdated: another leader may have changed the role since.
    const isCurrent = placed?.incarnation === report.incarnation && placed.id.term === underWay.id.term;
    const current = isCurrent ? placed.state : null;
    const state = orderedState(underWay.action, { ...this.#context.group(), current, heartbeat: newest });
    if (typeof state === 'string') {
      this.abandon({ kind: 'failed', reason: 'refused', detail: state });
      return;
    }
    this.#orders = { id: underWay.id, incarnation: report.incarnation, state };
    this.#release(this.#held.filter(({ heartbeat }) => this.#newsFor(heartbeat) !== null));
  }

  /** Ends the action under way if this heartbeat confirms or supersedes it. */
  #judge(heartbeat: Heartbeat): void {
    const seen = parseOrdersText(heartbeat.ordersSeen);
    const underWay = this.#underWay;
    if (underWay === null || seen === null) return;
    if (seen.term === underWay.id.term && seen.steerId === underWay.id.steerId) {
      this.abandon(outcomeAfter(underWay.action, heartbeat.report));
    } else if (seen.term > underWay.id.term) {
      const detail = `the broker acts on orders of term ${seen.term}`;
      this.abandon({ kind: 'failed', reason: 'superseded', detail });
    }
  }

  /** Orders that are new to the sender of this heartbeat; null if there are none. */
  #newsFor(heartbeat: Heartbeat): Pick<Orders, 'id' | 'state'> | null {
    const seen = parseOrdersText(heartbeat.ordersSeen);
    const orders = this.#orders;
    if (orders !== null && orders.incarnation === heartbeat.report.incarnation && isNewer(orders.id, seen)) {
      return orders;
    }
    return seen === null ? { id: BOOT_ORDERS, state: fencedAt(this.#context.group().epoch) } : null;
  }

  #answerFor(
    heartbeat: Heartbeat,
    news: Pick<Orders, 'id' | 'state'> | null,
    nextHeartbeatMs: number,
  ): HeartbeatOrders {
    const group = this.#context.group();
    const leaseMs = leaseOf(group);
    if (news !== null) return { ...news.state, orders: ordersText(news.id), leaseMs, nextHeartbeatMs: 0 };
    const seen = parseOrdersText(heartbeat.ordersSeen) ?? BOOT_ORDERS;
    const orders = this.#orders;
    const isCurrent = orders !== null && orders.id.term === seen.term && orders.id.steerId === seen.steerId;
    const state = isCurrent ? orders.state : stateReported(group, heartbeat.report);
    return { ...state, orders: ordersText(seen), leaseMs, nextHeartbeatMs };
  }

  /**
   * Answers these held heartbeats. Without `nextHeartbeatMs`, the next one is due a third of the detection time after
   * the held one arrived.
   */
  #release(released: readonly Held[], nextHeartbeatMs?: number): void {
    this.#held = this.#held.filter((held) => !released.includes(held));
    for (const { heartbeat, sinceMs, answer, cancelTimer } of released) {
      cancelTimer();
      const heldMs = this.#context.nowMs() - sinceMs;
      const restMs = Math.max(0, this.#heardWithinMs - heldMs);
      answer(this.#answerFor(heartbeat, this.#newsFor(heartbeat), nextHeartbeatMs ?? restMs));
    }
  }
}
