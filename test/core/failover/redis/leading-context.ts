/** The context of a node that leads, over a state that a test sets up: for rules that need no whole tier. */

import { Context } from '../../../../src/core/leader/context.ts';
import { nodeName, siteName, term } from '../../../../src/core/primitives/identifiers.ts';
import type { MetadataState } from '../../../../src/core/state/state.ts';

const self = nodeName('pollux-a');
const site = siteName('idc-a');

export const leadingContext = (state: () => MetadataState): Context =>
  new Context(
    {
      self,
      site,
      voters: [{ node: self, site }],
      bootstrap: {
        tierId: 'tier-1',
        sites: [],
        members: [],
        token: { id: 'token-1', sha256: 'a'.repeat(64), role: 'operator', createdWallMs: 0 },
      },
      idPrefix: 'test',
      probeIntervalMs: 100,
    },
    state,
    { term: term(1), leader: self, leading: true, leaseUntilMs: Number.POSITIVE_INFINITY },
  );
