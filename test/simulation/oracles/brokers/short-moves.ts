/**
 * A planned move keeps writes waiting only briefly, whether its slave lags or dies. That holds where the network and the nodes
 * are well, so only plans that name a time are judged.
 */
import { demand } from '../../world/violation.ts';
import { type BrokerOracle, type Case, standingOf } from './broker-oracle.ts';

export function shortMoves(facts: Case, withinMs: number | undefined): BrokerOracle {
  if (withinMs === undefined) return {};
  return {
    server: {
      executing(process, _session, name) {
        if (name !== 'client|pause') return;
        facts.tier().world.at(withinMs, () => {
          const phase = standingOf(facts, process).committed?.now.phase.kind;
          demand(
            phase === 'active' && !process.isPaused(),
            'a planned move keeps writes waiting only briefly',
            () =>
              `the group is ${phase} and takes no writes, ${withinMs} ms after ${process.host.address} was paused`,
          );
        });
      },
    },
  };
}
