/** The node's side of webhooks: it keeps the replicated queue of calls in step with the leader's alerts. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Alert } from '../../../core/alerts/board.ts';
import { NoticeWatch, nextCalls, OPERATORS, type WebhookCall } from '../../paging/notices.ts';
import type { PageRecord } from '../../paging/own-pages.ts';
import { StandbyPager, type StandbyView } from '../../paging/standby-pager.ts';
import type { NodeSide } from './ports.ts';

export type WaitingCalls = {
  readonly tierId: string | null;
  /** The oldest waiting calls of each receiver. */
  readonly calls: ReadonlyMap<string, readonly WebhookCall[]>;
  /** The applications with alerts for which the queue has no room. */
  readonly crowded: ReadonlySet<string>;
};

/** What the choice of a node's calls depends on in the operators' receiver. */
export type ReceiverTraits = Pick<StandbyView, 'gapMs' | 'isChat'>;

export type NotificationCalls = {
  /** Queues the calls for raised and cleared alerts. Null unless this node has confirmed that it is the leader. */
  waitingCalls(): Promise<WaitingCalls | null>;
  /** Records that calls were delivered or given up, and returns the next calls that this node is to make. A call whose record fails is repeated. */
  callsDelivered(receiver: string, calls: readonly WebhookCall[]): Promise<readonly WebhookCall[]>;
  /** The calls of the operators' webhook that this node makes in the leader's place. */
  standbyCalls(receiver: ReceiverTraits): {
    readonly tierId: string | null;
    readonly calls: readonly WebhookCall[];
    /** The node's tier is replaced, and its process waits only a moment for these calls before it ends. */
    readonly isStopping: boolean;
  };
  /** Records such calls, and returns whether the replicated queue has the record too. */
  standbyDelivered(calls: readonly WebhookCall[]): Promise<boolean>;
};

/** Where a node keeps the record of its pages over a restart. */
export type PageStore = { load(): PageRecord | null; save(record: PageRecord): void };

export type OperatorAlerts = {
  /** Whether the operators have a webhook. */
  readonly tellsOperators: boolean;
  /** The alerts about nodes, which are not on the leader's board. */
  readonly nodeAlerts: () => readonly Alert[];
  /** Without it, the node forgets its pages when its process ends. */
  readonly pageStore?: PageStore;
};

/** How long a stopping node waits for the receiver to accept its last calls. The whole stop may take 5 s. */
const LAST_CALL = { withinMs: 4_000, lookEveryMs: 100 } as const;

/** Returns whether the replicated queue has recorded all these calls as delivered. */
async function record(nodeApi: NodeSide['nodeApi'], calls: readonly WebhookCall[]): Promise<boolean> {
  const records = await Promise.all(
    calls.map(({ event, notice: { id } }) =>
      nodeApi.submit({
        type: 'propose',
        command: { type: 'notice.delivered', id, event },
        untilApplied: true,
      }),
    ),
  );
  return records.every(({ ok }) => ok);
}

type Side = Pick<NodeSide, 'nodeApi' | 'clock' | 'current'>;

/** Gives a {@link StandbyPager} this node's view, and saves its record after each change. */
export class StandbySide {
  readonly #side: Side;
  readonly #operators: OperatorAlerts;
  readonly #pager: StandbyPager;
  #receiver: ReceiverTraits = { gapMs: 0, isChat: false };
  #isStopping = false;

  constructor(side: Side, operators: OperatorAlerts) {
    this.#side = side;
    this.#operators = operators;
    this.#pager = new StandbyPager(operators.pageStore?.load() ?? null);
  }

  calls(receiver: ReceiverTraits): readonly WebhookCall[] {
    this.#receiver = receiver;
    const calls = this.#pager.calls(this.#view(), this.#side.clock.now());
    this.#save();
    return calls;
  }

  delivered(calls: readonly WebhookCall[]): void {
    this.#pager.delivered(calls, this.#side.nodeApi.state(), this.#side.clock.now());
    this.#save();
  }

  isStopping(): boolean {
    return this.#isStopping;
  }

  /**
   * Gives the worker a moment for the calls with which a node of a replaced tier resolves that tier's pages. Returns the
   * ids of the pages that are still to be resolved after that time.
   */
  async beforeStop(): Promise<string[]> {
    if (!this.#operators.tellsOperators) return [];
    const deadline = AbortSignal.timeout(LAST_CALL.withinMs);
    while (this.#pager.stop(this.#view(), this.#side.clock.now())) {
      this.#isStopping = true;
      if (deadline.aborted)
        return this.#pager.record().pages.flatMap(({ notice }) => (notice.cleared ? notice.alertId : []));
      this.#save();
      await sleep(LAST_CALL.lookEveryMs);
    }
    return [];
  }

  #save(): void {
    this.#operators.pageStore?.save(this.#pager.record());
  }

  #view(): StandbyView {
    const { nodeApi } = this.#side;
    const { leader, lastIndex } = nodeApi.status();
    return {
      state: nodeApi.state(),
      leader,
      lastIndex,
      isCurrent: nodeApi.isCurrent(),
      meetsPredecessor: nodeApi.meetsPredecessor?.() ?? false,
      nodes: nodeApi.nodeHealth(),
      alerts: nodeApi.alerts(),
      nodeAlerts: this.#operators.nodeAlerts(),
      ...this.#receiver,
    };
  }
}

export function notificationCalls(
  { nodeApi, clock, current }: Side,
  { tellsOperators, nodeAlerts }: OperatorAlerts,
  standby: StandbySide,
): NotificationCalls {
  let watched: { readonly term: number; readonly watch: NoticeWatch } | null = null;
  const alerts = (): Alert[] => [...nodeApi.alerts(), ...nodeAlerts()];
  const leads = (): boolean => nodeApi.status().role === 'leader';
  const hasWebhooks = (): boolean => {
    const { notices, applications } = nodeApi.state();
    return (
      tellsOperators ||
      notices.size > 0 ||
      [...applications.values()].some(({ webhook }) => webhook !== undefined)
    );
  };
  return {
    async waitingCalls() {
      if (!hasWebhooks()) return { tierId: null, calls: new Map(), crowded: new Set() };
      // After the barrier, the state has every delivery that the previous leader recorded.
      if (!(await current()).ok || !leads()) return null;
      const { term } = nodeApi.status();
      const now = clock.now();
      if (watched?.term !== term) watched = { term, watch: new NoticeWatch(now, tellsOperators) };
      const { crowded, ...changes } = watched.watch.compare(nodeApi.state(), alerts(), now);
      if (Object.values(changes).some(({ length }) => length > 0)) {
        const command = { type: 'notice.queue', ...changes, wallMs: now.wallMs } as const;
        const queued = await nodeApi.submit({ type: 'propose', command, untilApplied: true });
        if (!queued.ok && queued.refusal.code === 'limitReached')
          for (const { application } of changes.raised) crowded.add(application);
      }
      const state = nodeApi.state();
      return leads() ? { tierId: state.tierId, calls: nextCalls(state, now.wallMs, alerts), crowded } : null;
    },
    async callsDelivered(receiver, calls) {
      if (receiver === OPERATORS) standby.delivered(calls);
      if (!(await record(nodeApi, calls)) || !leads()) return [];
      return nextCalls(nodeApi.state(), clock.now().wallMs, alerts).get(receiver) ?? [];
    },
    standbyCalls: (receiver) => ({
      tierId: nodeApi.state().tierId,
      calls: standby.calls(receiver),
      isStopping: standby.isStopping(),
    }),
    async standbyDelivered(calls) {
      standby.delivered(calls);
      // The end of `noMajority` is not in the queue, but its record lengthens the log. So the next loss is no copy.
      return nodeApi.isCurrent() && record(nodeApi, calls);
    },
  };
}
