/** The parts of the state that the worker needs for the weekly report. */
import type { ClientRow } from '../../core/leader/session-requests.ts';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { CONSUMERS_LEVEL } from '../../core/state/state-parts.ts';
import type { NodeSide } from './ports.ts';

export type ReportCalls = {
  /** The SDK's sessions, from the leader; null if it did not answer. `sets` are RocketMQ's broker sets. */
  reportSources(): Promise<{
    readonly sessions: readonly ClientRow[] | null;
    readonly sets: readonly GroupName[];
  }>;
};

export const reportCalls = ({ nodeApi }: NodeSide): ReportCalls => ({
  async reportSources() {
    const { namedSets, topics, featureLevel } = nodeApi.state();
    const sets = [...namedSets.keys()];
    if (topics.size === 0 || featureLevel < CONSUMERS_LEVEL) return { sessions: [], sets };
    const answer = await nodeApi.submit({ type: 'clientList', cluster: null, consumerGroup: null });
    return {
      sessions: answer.ok && answer.value.kind === 'clientList' ? answer.value.list.clients : null,
      sets,
    };
  },
});
