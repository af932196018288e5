/** Lets the code in `brokers/rocketmq` start the job that reconciles a broker set, and read the job's last result. */

import type { NodeName } from '../../core/primitives/identifiers.ts';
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
  return {
    lastResult,
    async reconcile(set) {
      const nodes = (await node.watchedSets()).find((one) => one.set === set)?.nodes ?? [self];
      const running = results.refresh({ job: { kind: 'reconcile', set }, nodes }, true);
      return (await isDoneWithin(running, GOVERNANCE_LIMITS.jobTimeoutMs))
        ? lastResult(set)
        : refused('timedOut', `The master of ${set} has not answered in time.`);
    },
  };
}
