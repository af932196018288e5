/** The node's side of webhooks: it keeps the replicated queue of calls in step with the leader's alerts. */
import { NoticeWatch, nextCalls, type WebhookCall } from '../../core/applications/notices.ts';
import { GOVERNANCE_LEVEL } from '../../core/state/state-parts.ts';
import type { NodeSide } from './ports.ts';

export type WaitingCalls = {
  readonly tierId: string | null;
  /** The oldest waiting call of each application, by `cluster/name`. */
  readonly calls: ReadonlyMap<string, WebhookCall>;
  /** The applications with alerts for which the queue has no room. */
  readonly crowded: ReadonlySet<string>;
};

export type NotificationCalls = {
  /** Queues the calls for raised and cleared alerts. Null unless this node has confirmed that it is the leader. */
  waitingCalls(): Promise<WaitingCalls | null>;
  /** Records a delivery, and returns the next call that this node is to make. A call whose record fails is repeated. */
  callDelivered(call: WebhookCall): Promise<WebhookCall | null>;
};

export function notificationCalls({
  nodeApi,
  clock,
  current,
}: Pick<NodeSide, 'nodeApi' | 'clock' | 'current'>): NotificationCalls {
  let watched: { readonly term: number; readonly watch: NoticeWatch } | null = null;
  const leads = (): boolean => nodeApi.status().role === 'leader';
  const hasWebhooks = (): boolean => {
    const { notices, applications } = nodeApi.state();
    return notices.size > 0 || [...applications.values()].some(({ webhook }) => webhook !== undefined);
  };
  return {
    async waitingCalls() {
      if (!hasWebhooks()) return { tierId: null, calls: new Map(), crowded: new Set() };
      // After the barrier, the state has every delivery that the previous leader recorded.
      if (!(await current(GOVERNANCE_LEVEL)).ok || !leads()) return null;
      const [{ term }, now] = [nodeApi.status(), clock.now()];
      if (watched?.term !== term) watched = { term, watch: new NoticeWatch(now) };
      const { crowded, ...changes } = watched.watch.compare(nodeApi.state(), nodeApi.alerts(), now);
      if (Object.values(changes).some(({ length }) => length > 0)) {
        const command = { type: 'notice.queue', ...changes, wallMs: now.wallMs } as const;
        const queued = await nodeApi.submit({ type: 'propose', command, untilApplied: true });
        if (!queued.ok && queued.refusal.code === 'limitReached')
          for (const { application } of changes.raised) crowded.add(application);
      }
      const state = nodeApi.state();
      return leads() ? { tierId: state.tierId, calls: nextCalls(state, now.wallMs), crowded } : null;
    },
    async callDelivered({ event, notice: { id, application } }) {
      const command = { type: 'notice.delivered', id, event } as const;
      if (!(await nodeApi.submit({ type: 'propose', command, untilApplied: true })).ok) return null;
      const next = leads() ? nextCalls(nodeApi.state(), clock.now().wallMs).get(application) : null;
      return next ?? null;
    },
  };
}
