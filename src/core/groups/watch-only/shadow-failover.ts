/**
 * What pollux would have done about the death of a watch-only group's master: whom it would have chosen by the very rules
 * that choose elsewhere, and what that might have cost. Nothing follows from it but words.
 */

import type { Noted } from '../detection/records.ts';
import type { Context } from '../../context/context.ts';
import type { GroupRun } from '../../context/group-run.ts';
import { epoch } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { ServerRead } from '../../promotion/coverage.ts';
import { chooseEligible } from '../../promotion/eligibility.ts';
import { highestEpoch } from '../../state/queries.ts';
import type { BrokerGroup, FencingReason } from '../../state/state.ts';
import { closedSites } from '../../state/tier/stops.ts';
import { eligibilityNow } from '../alignment/succession.ts';
import { masterFate } from '../detection/master-texts.ts';
import { worstCaseBytes } from '../detection/shortfall.ts';

export type ShadowFailover = Pick<Noted, 'candidates' | 'predictedLossBytes'> & {
  readonly outcome: 'wouldHave';
  readonly message: string;
};

/** What would have been done about a confirmed death, had it been ours to do. */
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
  const loss =
    predictedLossBytes === null ? 'not known' : `${predictedLossBytes} bytes by what was seen last`;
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
