/** What clients and the brokers' hooks have told the leader, for the weekly report and the alerts about refused sends. */
import type { ClientRow, HeardCaller } from '../../../core/leader/session-requests.ts';
import type { GroupName } from '../../../core/primitives/identifiers.ts';
import type { NodeSide } from './ports.ts';

export type ReportCalls = {
  /**
   * Returns the SDK's sessions and the names of RocketMQ's broker sets. `sessions` is null if the leader did not
   * answer.
   */
  reportSources(): Promise<{
    readonly sessions: readonly ClientRow[] | null;
    readonly sets: readonly GroupName[];
  }>;
  /**
   * Asks the leader for the clients that use the Java library. Their counts are totals, so a missed answer loses
   * nothing.
   */
  javaClients(): Promise<readonly HeardCaller[]>;
  /**
   * Asks the leader for the brokers that run the rate limit hook. Returns null until the leader has led long enough for
   * all of them to report.
   */
  hookedBrokers(): Promise<readonly HeardCaller[] | null>;
};

export const reportCalls = ({ nodeApi }: NodeSide): ReportCalls => ({
  async javaClients() {
    if (nodeApi.state().namedSets.size === 0) return [];
    const answer = await nodeApi.submit({ type: 'javaCallers', of: 'clients' });
    return answer.ok && answer.value.kind === 'javaCallers' ? answer.value.callers : [];
  },
  async hookedBrokers() {
    if (nodeApi.state().namedSets.size === 0) return [];
    const answer = await nodeApi.submit({ type: 'javaCallers', of: 'brokers' });
    if (!answer.ok || answer.value.kind !== 'javaCallers') return null;
    return answer.value.isComplete ? answer.value.callers : null;
  },
  async reportSources() {
    const { namedSets, topics } = nodeApi.state();
    const sets = [...namedSets.keys()];
    if (topics.size === 0) return { sessions: [], sets };
    const answer = await nodeApi.submit({ type: 'clientList', cluster: null, consumerGroup: null });
    return {
      sessions: answer.ok && answer.value.kind === 'clientList' ? answer.value.list.clients : null,
      sets,
    };
  },
});
