/** The node's side of webhooks: it keeps the replicated queue of calls in step with the leader's alerts. */

import type { Alert } from '../../core/alerts/board.ts';
import { NoticeWatch, nextCalls, OPERATORS, type WebhookCall } from '../../core/applications/notices.ts';
import { StandbyPager } from '../../core/applications/standby-pager.ts';
import { GOVERNANCE_LEVEL } from '../../core/state/state-parts.ts';
import type { NodeSide } from './ports.ts';

export type WaitingCalls = {
  readonly tierId: string | null;
  /** The oldest waiting calls of each receiver. */
  readonly calls: ReadonlyMap<string, readonly WebhookCall[]>;
  /** The applications with alerts for which the queue has no room. */
  readonly crowded: ReadonlySet<string>;
};

export type NotificationCalls = {
  /** Queues the calls for raised and cleared alerts. Null unless this node has confirmed that it is the leader. */
  waitingCalls(): Promise<WaitingCalls | null>;
  /** Records that calls were delivered or given up, and returns the next calls that this node is to make. A call whose record fails is repeated. */
  callsDelivered(receiver: string, calls: readonly WebhookCall[]): Promise<readonly WebhookCall[]>;
  /** The calls of the operators' webhook that this node makes in the leader's place. `gapMs` is the receiver's rate limit. */
  standbyCalls(gapMs: number): { readonly tierId: string | null; readonly calls: readonly WebhookCall[] };
  /** Records such calls, and returns whether the replicated queue has the record too. */
  standbyDelivered(calls: readonly WebhookCall[]): Promise<boolean>;
};

export type OperatorAlerts = {
  /** Whether the operators have a webhook. */
  readonly tellsOperators: boolean;
  /** The alerts about nodes, which are not on the leader's board. */
  readonly nodeAlerts: () => readonly Alert[];
};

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

export function notificationCalls(
  { nodeApi, clock, current }: Pick<NodeSide, 'nodeApi' | 'clock' | 'current'>,
  { tellsOperators, nodeAlerts }: OperatorAlerts,
): NotificationCalls {
  let watched: { readonly term: number; readonly watch: NoticeWatch } | null = null;
  const standby = new StandbyPager();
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
      if (!(await current(GOVERNANCE_LEVEL)).ok || !leads()) return null;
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
      if (receiver === OPERATORS) standby.delivered(calls, nodeApi.state(), clock.now());
      if (!(await record(nodeApi, calls)) || !leads()) return [];
      return nextCalls(nodeApi.state(), clock.now().wallMs, alerts).get(receiver) ?? [];
    },
    standbyCalls(gapMs) {
      const { leader, lastIndex } = nodeApi.status();
      const view = {
        state: nodeApi.state(),
        leader,
        lastIndex,
        isCurrent: nodeApi.isCurrent(),
        nodes: nodeApi.nodeHealth(),
        alerts: nodeApi.alerts(),
        nodeAlerts: nodeAlerts(),
        gapMs,
      };
      return { tierId: view.state.tierId, calls: standby.calls(view, clock.now()) };
    },
    async standbyDelivered(calls) {
      standby.delivered(calls, nodeApi.state(), clock.now());
      // The end of `noMajority` is not in the queue, but its record lengthens the log. So the next loss has another id.
      return nodeApi.isCurrent() && record(nodeApi, calls);
    },
  };
}
