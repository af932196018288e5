/** Faults of machines and of those who run them, each drawn from a stream of its own so that no other plan changes. */
import type { Standing } from '../world/places.ts';
import { type Dice, ELECTION_TIMEOUT_MS, FAULTS_MS, lasting, whole } from './dice.ts';
import { NOTHING, type Pattern, type PlannedFault, strikesAt } from './patterns.ts';

/** So many that no snapshot is taken: one would bring a follower what its leader does not know to be missing. */
const LONG_LOG = 100_000;
/** So few that the ticks of one election timeout fill it. */
const FLOODED_INBOX = 12;

const someNode = (dice: Dice, standings: readonly Standing[]) =>
  standings[dice.random.integer(0, standings.length)]?.node ?? 'leader';

/** The leader that knows what a follower had must stay for long enough to notice, so often nothing else happens. */
export function drawOlderCopies(dice: Dice, standings: readonly Standing[]): Pattern {
  if (standings.length === 1 || !dice.chance(0.06)) return NOTHING;
  const isQuiet = dice.chance(0.6);
  const faults = Array.from({ length: dice.random.integer(1, 4) }, (): PlannedFault => {
    const ageMs = whole(dice.between(0.1, 6) * ELECTION_TIMEOUT_MS);
    const downMs = whole(dice.between(0, 0.8) * ELECTION_TIMEOUT_MS);
    const atMs = dice.between(0.1, 0.95) * FAULTS_MS - ageMs;
    return strikesAt(Math.max(300, atMs), {
      kind: 'olderCopy',
      node: someNode(dice, standings),
      ageMs,
      downMs,
    });
  });
  return { faults, isQuiet, ...(isQuiet ? { timing: { entriesBeforeSnapshot: LONG_LOG } } : {}) };
}

/** Long enough for another node to lead when the machine wakes up, and often the leader's. */
export function drawSuspensions(dice: Dice, standings: readonly Standing[]): Pattern {
  if (!dice.chance(0.15)) return NOTHING;
  const faults = Array.from({ length: dice.random.integer(1, 4) }, () =>
    strikesAt(dice.random.next() * FAULTS_MS, {
      kind: 'suspend',
      node: dice.chance(0.7) ? 'leader' : someNode(dice, standings),
      forMs: whole(dice.between(0.3, 5) * ELECTION_TIMEOUT_MS),
    }),
  );
  return { faults, isQuiet: false };
}

export function drawRestores(dice: Dice): Pattern {
  if (!dice.chance(0.2)) return NOTHING;
  const faults = Array.from({ length: dice.random.integer(1, 4) }, () =>
    strikesAt(dice.random.next() * FAULTS_MS, {
      kind: 'restore',
      node: 'leader',
      epoch: dice.random.integer(1, 100_000_000),
    }),
  );
  return { faults, isQuiet: false };
}

/** A node alone has nobody who would take over from it. */
export function drawFloods(dice: Dice, standings: readonly Standing[]): Pattern {
  if (!dice.chance(standings.length === 1 ? 0.8 : 0.04)) return NOTHING;
  const faults = Array.from({ length: dice.random.integer(1, 4) }, () =>
    strikesAt(dice.between(0.1, 1) * FAULTS_MS, {
      kind: 'flood',
      node: 'leader',
      everyMs: whole(dice.between(0.2, 1)),
      stallMs: whole(dice.between(1.05, 2) * ELECTION_TIMEOUT_MS),
    }),
  );
  return { faults, isQuiet: false, timing: { inboxInputs: FLOODED_INBOX } };
}

/** Somebody starts a node with a configuration that does not name all others, and corrects it later. */
export function drawOtherConfigurations(dice: Dice, standings: readonly Standing[]): Pattern {
  if (standings.length === 1 || !dice.chance(0.15)) return NOTHING;
  const faults = Array.from({ length: dice.random.integer(1, 3) }, () => {
    const first = dice.random.integer(0, standings.length);
    const size = dice.chance(0.7) ? 1 : 3;
    const voters = Array.from({ length: size }, (_, place) => standings[(first + place) % standings.length]);
    return strikesAt(dice.between(0.1, 1) * FAULTS_MS, {
      kind: 'otherConfiguration',
      node: standings[first]?.node ?? 'leader',
      voters: voters.flatMap((voter) => voter?.node ?? []),
      forMs: whole(lasting(dice)),
    });
  });
  return { faults, isQuiet: false };
}
