/** Lets the code in `brokers/rocketmq` start the job that reconciles a broker set, and read the job's last result. */

import type { GroupName, NodeName } from '../../core/primitives/identifiers.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import type { SetKeeper } from '../brokers/rocketmq/side.ts';
import { GOVERNANCE_LIMITS } from '../topics/limits.ts';
import type { RemoteNode } from './job-ports.ts';
import { isDoneWithin, type SharedResults } from './shared-results.ts';

export function setKeeperOf(
  node: Pick<RemoteNode, 'watchedSets'>,
  results: SharedResults,
  self: NodeName,
): SetKeeper {
  const lastResult: SetKeeper['lastResult'] = (set) => {
    const done = results.read({ kind: 'reconcile', set });
    return done.ok ? accepted(done.value.value) : done;
  };
  const runAt = async (set: GroupName, nodes: readonly NodeName[]): ReturnType<SetKeeper['reconcile']> => {
    const running = results.refresh({ job: { kind: 'reconcile', set }, nodes }, true);
    return (await isDoneWithin(running, GOVERNANCE_LIMITS.jobTimeoutMs))
      ? lastResult(set)
      : refused('timedOut', `The master of ${set} has not answered in time.`);
  };
  return {
    lastResult,
    async reconcile(set) {
      const place = (await node.watchedSets()).find((one) => one.set === set);
      const done = await runAt(set, place?.nodes ?? [self]);
      // During an upgrade the nearest node may run 0.3.0, whose reconciliation leaves the SDK's topics out. This node
      // then runs the job itself.
      return done.ok && done.value.sdk === undefined ? runAt(set, [self]) : done;
    },
  };
}
