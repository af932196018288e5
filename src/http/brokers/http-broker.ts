/**
 * One broker that registers over HTTP: its last report, its orders, and the heartbeats that wait for an answer. The rules:
 *
 *  - A process gets orders only if they are meant for it and newer than those it acts on.
 *  - Without orders here, a process that acts on none is told to be fenced, and one that acts on some carries on.
 *  - One action is under way at a time. It is done when a heartbeat repeats its orders and the report confirms it.
 */

import type { WatchTarget } from '../../core/context/effects.ts';
import type { Heartbeat, HeartbeatOrders } from '../../core/context/requests.ts';
import type { ServerReport } from '../../core/detection/evidence.ts';
import type { TimerPort } from '../../core/node/ports.ts';
import type { Epoch, Incarnation, ReplicaId } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { ControlAction, ControlOutcome } from '../../core/promotion/control.ts';
import type { FileAction } from '../../core/state/groups/control-by-file.ts';

type Failed = Extract<ControlOutcome, { kind: 'failed' }>;

const mismatch = (detail: string): Failed => ({ kind: 'failed', reason: 'mismatch', detail });

/** Null if the newest report allows the action. */
function refuseBefore(action: ControlAction, report: ServerReport): Failed | null {
  if ('expectedIncarnation' in action && action.expectedIncarnation !== report.incarnation) {
    return mismatch(`it is incarnation ${report.incarnation}, expected ${action.expectedIncarnation}`);
  }
  if (action.kind === 'promote' && report.offset < action.minimumOffset) {
    return mismatch(`its offset is ${report.offset}, expected at least ${action.minimumOffset}`);
  }
  return null;
}

/** The outcome, by the first report that came with these orders. */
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
        ? 'it says that it is fenced, and reports that it still is a master or follows one'
        : null;
    case 'promote':
      if (report.role !== 'master') return 'it says that it was promoted, and reports that it is a slave';
      return report.epoch === null || report.epoch === action.epoch
        ? null
        : `it reports epoch ${report.epoch}, expected ${action.epoch}`;
    case 'attach':
      return report.role === 'slave' && report.follows?.address === action.masterAddress
        ? null
        : `it says that it follows ${action.masterAddress}, and reports otherwise`;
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
 * The id of orders is `<term>.<steerId>` of their action; brokers treat it as opaque. By the term a deposed leader sees that
 * a broker acts on newer orders, and leaves it alone. Invariant: orders are for one incarnation of a process only.
 */
type OrdersId = { readonly term: number; readonly steerId: number };

/** For a process that has just started and has no orders yet: it starts fenced. */
const BOOT_ORDERS: OrdersId = { term: 0, steerId: 0 };

const ordersText = ({ term, steerId }: OrdersId): string => `${term}.${steerId}`;

/** Null for a text that no node wrote. */
function parseOrdersText(text: string | null): OrdersId | null {
  const match = /^(\d{1,15})\.(\d{1,15})$/.exec(text ?? '');
  return match === null ? null : { term: Number(match[1]), steerId: Number(match[2]) };
}

const isNewer = (one: OrdersId, other: OrdersId | null): boolean =>
  other === null || one.term > other.term || (one.term === other.term && one.steerId > other.steerId);

/** Orders without their id and the time of the next heartbeat. */
type OrderedState = Omit<HeartbeatOrders, 'orders' | 'nextHeartbeatMs'>;

const FENCED = { role: 'fenced', follow: null, accept: [] } as const;

const fencedAt = (epochRecord: Epoch): OrderedState => ({ ...FENCED, epoch: epochRecord });

type OrderContext = {
  /** Highest known epoch of the group. */
  readonly epoch: Epoch;
  /** Null if no replica of the group has this address. */
  readonly replicaAt: (address: string) => ReplicaId | null;
  /** The replica's last orders of this node; null if it never got any. */
  readonly current: OrderedState | null;
  readonly report: ServerReport;
};

/** The state that an action orders, or a sentence why this kind of broker cannot take the order. */
function orderedState(action: OrderAction, context: OrderContext): OrderedState | string {
  switch (action.kind) {
    case 'revoke':
      return fencedAt(context.epoch);
    case 'promote':
      return { role: 'master', epoch: action.epoch, follow: null, accept: action.members };
    case 'grant':
      return { ...(context.current ?? stateReported(context)), accept: action.members };
    case 'attach': {
      const replica = context.replicaAt(action.masterAddress);
      return replica === null
        ? `no replica of the group is reached at ${action.masterAddress}`
        : {
            role: 'slave',
            epoch: context.epoch,
            follow: { replica, address: action.masterAddress },
            accept: context.current?.accept ?? [],
          };
    }
    case 'pauseWrites':
    case 'resumeWrites':
      return 'brokers that register themselves take no order to hold writes back';
    default:
      return action satisfies never;
  }
}

/** The broker's own report in the form of orders, for a broker that never got orders of this node. */
function stateReported(context: Pick<OrderContext, 'epoch' | 'replicaAt' | 'report'>): OrderedState {
  const { report } = context;
  if (report.role === 'master') return { role: 'master', epoch: context.epoch, follow: null, accept: [] };
  const followed = report.follows === null ? null : context.replicaAt(report.follows.address);
  if (report.follows === null || followed === null) return fencedAt(context.epoch);
  return {
    role: 'slave',
    epoch: context.epoch,
    follow: { replica: followed, address: report.follows.address },
    accept: [],
  };
}

/** A broker has to send its next heartbeat within this share of the detection time, held answers included. */
const HEARD_WITHIN_DETECTION = 1 / 3;

type Orders = { readonly id: OrdersId; readonly incarnation: Incarnation; readonly state: OrderedState };

type OrderAction = Exclude<
  ControlAction,
  | FileAction
  | { kind: 'identify' | 'take' | 'inspect' | 'align' | 'check' | 'keepTail' | 'release' | 'upkeep' }
>;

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
  readonly group: () => Pick<OrderContext, 'epoch' | 'replicaAt'>;
};

export class HttpBroker {
  readonly target: WatchTarget;
  readonly #context: BrokerContext;
  /** When its last heartbeat came, or since when it is watched. Silence counts from here. */
  heardMs: number;
  silenceToldMs: number | null = null;
  report: ServerReport | null = null;
  #orders: Orders | null = null;
  #underWay: UnderWay | null = null;
  #held: Held[] = [];
  readonly #nextHeard = new Set<(report: ServerReport) => void>();

  constructor(target: WatchTarget, context: BrokerContext) {
    this.target = target;
    this.#context = context;
    this.heardMs = context.nowMs();
  }

  get #heardWithinMs(): number {
    return Math.floor(this.target.detectionMs * HEARD_WITHIN_DETECTION);
  }

  /** Takes the report of a heartbeat in, whether or not its answer will be held here. */
  note(heartbeat: Heartbeat): void {
    this.heardMs = this.#context.nowMs();
    this.silenceToldMs = null;
    this.report = heartbeat.report;
    for (const notify of this.#nextHeard) notify(heartbeat.report);
    this.#nextHeard.clear();
    this.#placeOrders(heartbeat.report);
    this.#judge(heartbeat);
  }

  /** Answers at once if there are new orders, otherwise when there are, or when the time is over. */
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

  /** The report of the next heartbeat, which comes once held ones are answered. Null after `timeoutMs`. */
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
      if (this.report !== null) this.#placeOrders(this.report);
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

  /** Writes the orders of the action under way for the current process, and answers held heartbeats with them. */
  #placeOrders(report: ServerReport): void {
    const underWay = this.#underWay;
    if (underWay === null) return;
    const placed = this.#orders;
    const isPlaced = placed !== null && placed.id === underWay.id;
    // A revocation is for any process at this place. Every other action names its process.
    if (isPlaced && placed.incarnation === report.incarnation) return;
    const refusal = refuseBefore(underWay.action, report);
    if (refusal !== null) {
      this.abandon(refusal);
      return;
    }
    const current = placed?.incarnation === report.incarnation ? placed.state : null;
    const state = orderedState(underWay.action, { ...this.#context.group(), current, report });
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
    if (news !== null) return { ...news.state, orders: ordersText(news.id), nextHeartbeatMs: 0 };
    const seen = parseOrdersText(heartbeat.ordersSeen) ?? BOOT_ORDERS;
    const orders = this.#orders;
    const isCurrent = orders !== null && orders.id.term === seen.term && orders.id.steerId === seen.steerId;
    const state = isCurrent
      ? orders.state
      : stateReported({ ...this.#context.group(), report: heartbeat.report });
    return { ...state, orders: ordersText(seen), nextHeartbeatMs };
  }

  /** Without `nextHeartbeatMs` the next heartbeat is due when a third of the detection time is over. */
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
