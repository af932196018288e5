/** Mistakes about nodes whose clocks or settings differ. */
import type { Mutant } from './mutant.ts';

export const NODE_MUTANTS: readonly Mutant[] = [
  {
    name: 'go-by-the-own-clock',
    file: 'src/core/node/tier-clock.ts',
    find: 'if (this.#time === null) return machine;',
    replace: 'return machine;',
    scenario: 'stop-asked-at-a-slow-clock',
  },
  {
    name: 'end-a-stop-by-the-time-of-day',
    file: 'src/core/node/expiring-stops.ts',
    find: 'this.#endsMs.get(stop) ?? ',
    replace: '',
    scenario: 'stop-asked-at-a-slow-clock',
  },
  {
    name: 'lead-on-with-odd-settings',
    file: 'src/core/node/unfit-leader.ts',
    find: '!lockedOut && outvotedBy.length === 0',
    replace: '!lockedOut',
    scenario: 'stop-asked-at-a-slow-clock',
  },
].map((mutant) => ({ ...mutant, profile: 'unlike-nodes' as const }));
