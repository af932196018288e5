/** Gives the ground of a row that follows pages of the manual the webhook of `support/manual-pager.ts`. */
import { must } from '../../../src/core/primitives/assert.ts';
import { type ManualPager, startManualPager } from '../../support/manual-pager.ts';
import type { GroundPlanner, RocketmqGround } from './ground.ts';
import { pollux } from './near/ground.ts';

export function withManualPager(pages: readonly string[], planner: GroundPlanner) {
  let pager: ManualPager | null = null;
  const ground: GroundPlanner = async (directory, sites) => {
    const plan = await planner(directory, sites);
    pager = await startManualPager(pages, sites.callerAddress);
    const { environment, configuration } = pager.tier;
    return { ...plan, environment, configuration: { ...plan.configuration, ...configuration } };
  };
  return {
    ground,
    environment: () => must(pager, 'the ground has started the pager').tier.environment,
    async judge(on: RocketmqGround): Promise<void> {
      await pollux(on, 'application', 'webhook-test');
      await must(pager, 'the ground has started the pager').judge();
    },
    close: (): void => pager?.close(),
  };
}
