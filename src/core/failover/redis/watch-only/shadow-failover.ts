/**
 * Computes what pollux would have done about the dead master of a watch-only group: which server the ordinary rules
 * would have promoted, and the predicted loss. The only results are an alert and a history record.
 */

import type { Context } from '../../../leader/context.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { epoch } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import type { ServerRead } from '../../../promotion/coverage.ts';
import { chooseEligible } from '../../../promotion/eligibility.ts';
import { highestEpoch } from '../../../state/queries.ts';
import type { BrokerGroup, FencingReason } from '../../../state/state.ts';
import { closedSites } from '../../../state/tier/stops.ts';
import { eligibilityNow } from '../alignment/succession.ts';
import { masterFate } from '../detection/master-texts.ts';
import type { Noted } from '../detection/records.ts';
import { worstCaseBytes } from '../detection/shortfall.ts';

export type ShadowFailover = Pick<Noted, 'candidates' | 'predictedLossBytes'> & {
  readonly outcome: 'wouldHave';
  readonly message: string;
};

/** Describes the failover that would have followed this confirmed death in a managed group. */
export function shadowFailover(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  reason: FencingReason,
  reads: readonly ServerRead[],
  now: Instant,
): ShadowFailover {
  const phase = {
    kind: 'fencing',
    epoch: epoch(highestEpoch(group) + 1),
    reason,
    recordId: '',
    preferred: null,
    unsafe: false,
  } as const;
  const state = context.state();
  const choice = chooseEligible({
    group: { ...group, phase },
    reads,
    eligibility: eligibilityNow(context, group, now),
    avoided: new Set(state.idcStates.keys()),
    closedSites: closedSites(state, reason),
    collectionOver: true,
  });
  const best = choice.kind === 'promote' ? choice.cut : choice.bestOffset;
  const predictedLossBytes = worstCaseBytes(context, group, run, best);
  const loss = predictedLossBytes === null ? 'not known' : `${predictedLossBytes} bytes as of the last probe`;
  const deed =
    choice.kind === 'promote'
      ? `pollux would have promoted ${choice.candidate} at offset ${choice.cut} (${choice.detail})`
      : `pollux would have left it alone, as no promotion could be proven lossless: ${choice.detail}`;
  return {
    outcome: 'wouldHave',
    message: `${masterFate(context, group)}; ${deed}; predicted loss ${loss}. The group is watch-only: nothing was touched. Unless its Sentinels replace the master, promote a slave by hand with REPLICAOF NO ONE.`,
    candidates: choice.candidates,
    predictedLossBytes,
  };
}
