/**
 * The endless sequence of episodes that a seed stands for. Each part of an episode is drawn from a shuffled deck of its own, so
 * the parts combine at random. A number is the count of a card in its deck.
 */
import { type SeededRandom, seededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import { namesOf, type PlannedFault, SEEDS, shuffled } from '../plan.ts';
import type { ActionName, Move, Restart } from './actions.ts';
import type { Traffic } from './clients.ts';
import type { FaultName } from './faults.ts';

type Deck<Card extends string> = Partial<Record<Card, number>>;
export type OnShortage = 'block' | 'degrade';

export type OneSetEpisode = {
  readonly traffic: Traffic;
  readonly onShortage: OnShortage;
  readonly action: ActionName | 'none';
  readonly faults: readonly PlannedFault<FaultName>[];
  /** This follows the recovery, still under the episode's traffic. */
  readonly restart: Restart | 'none';
  /** This comes last, under steady traffic. */
  readonly move: Move | 'none';
  /** The seed from which the action, the restart and the move pick their targets. */
  readonly seed: number;
};

const TRAFFIC: Deck<Traffic> = { steady: 4, bulk: 2, quiet: 1 };
const ON_SHORTAGE: Deck<OnShortage> = { degrade: 2, block: 1 };
const ACTIONS: Deck<ActionName | 'none'> = {
  topicRecreated: 2,
  topicResized: 2,
  groupRewound: 2,
  groupStopped: 2,
  groupBegins: 2,
  election: 1,
  evacuation: 1,
  nodeRestart: 1,
  none: 1,
};

/** A change of the master is what exposes a difference between the brokers, so most episodes have one of these faults. */
const MASTER_LOSSES: Deck<FaultName> = {
  masterIsolated: 3,
  masterIdcCutOff: 2,
  brokerMaster: 2,
  masterIdcLosesPower: 1,
  restartsInCutOffIdc: 2,
};
const DISK_FAULTS: Deck<FaultName> = {
  masterDiskLost: 1,
  slaveDiskLost: 2,
  masterDiskFull: 1,
  slaveDiskFull: 1,
  wholeSetKilled: 2,
};
const OTHER_FAULTS: Deck<FaultName> = {
  brokerSlave: 1,
  replicationCut: 1,
  brokerRefuses: 1,
  brokerLineNarrow: 1,
  leader: 1,
  follower: 1,
  leaderDiskSlow: 1,
  majorityLost: 1,
  idcCutOff: 1,
  idcLosesPower: 1,
  linkCut: 1,
  linkLossy: 1,
  sitesFarApart: 1,
  largePacketsVanish: 1,
};
const FAULT_FAMILIES = { masterLoss: 1, disk: 2, other: 2 };
/** These skip a broker that the first fault has hit, and leave the nodes and the disks alone. */
const SECOND_FAULTS: Deck<FaultName | 'none'> = {
  brokerMaster: 2,
  masterIsolated: 1,
  brokerSlave: 1,
  replicationCut: 1,
  none: 7,
};
const TERMINATIONS: Deck<'masterTerminated' | 'none'> = { masterTerminated: 1, none: 2 };
/** These faults also restart a broker that another fault has stopped. */
const RESTARTING_FAULTS: readonly FaultName[] = [
  'masterIdcLosesPower',
  'idcLosesPower',
  'restartsInCutOffIdc',
  'wholeSetKilled',
];
const RESTARTS: Deck<Restart | 'none'> = { slave: 2, master: 1, all: 1, none: 8 };
/** Only in a quiet period does a broker restart on a log to which nothing has been appended since its truncation. */
const QUIET_RESTARTS: Deck<Restart> = { slave: 3, all: 1 };
const MOVES: Deck<Move | 'none'> = { elect: 1, mqadmin: 2, none: 3 };
const SHORT_FAULT_SHARE = 0.2;

const deckOf = <Card extends string>(random: SeededRandom, deck: Deck<Card>): (() => Card) => {
  const cards = namesOf(deck).flatMap((card) => Array.from({ length: deck[card] ?? 0 }, () => card));
  const draws = shuffled(random, cards);
  return () => draws.next().value;
};

function faultsOf(
  random: SeededRandom,
  first: FaultName,
  second: FaultName | 'none',
): PlannedFault<FaultName>[] {
  const planned = (name: FaultName, afterMs: number): PlannedFault<FaultName> => {
    // A short fault ends in the middle of the failover. A long one outlasts the clients' timeouts and retries.
    const isShort = random.next() < SHORT_FAULT_SHARE;
    const forMs = isShort ? random.integer(500, 5_000) : random.integer(7_000, 13_000);
    return { name, afterMs, forMs, seed: random.integer(0, SEEDS) };
  };
  const one = planned(first, random.integer(500, 3_000));
  if (second === 'none') return [one];
  // The second fault may also hit the repair of the first.
  return [one, planned(second, one.afterMs + random.integer(500, one.forMs + 4_000))];
}

/** Adds a SIGTERM just before or during the first fault. It has random numbers of its own, so a seed keeps its other events. */
function terminator(seed: number): (faults: PlannedFault<FaultName>[]) => PlannedFault<FaultName>[] {
  const random = seededRandom(seed + 1);
  const draw = deckOf(random, TERMINATIONS);
  return (faults) => {
    const [first] = faults;
    if (first === undefined || RESTARTING_FAULTS.includes(first.name)) return faults;
    const name = draw();
    const afterMs = random.integer(0, first.afterMs + 2_000);
    return name === 'none'
      ? faults
      : [...faults, { name, afterMs, forMs: first.forMs, seed: random.integer(0, SEEDS) }];
  };
}

export function* oneSetEpisodesOf(seed: number): Generator<OneSetEpisode, never> {
  const random = seededRandom(seed);
  const draw = {
    traffic: deckOf(random, TRAFFIC),
    onShortage: deckOf(random, ON_SHORTAGE),
    action: deckOf(random, ACTIONS),
    family: deckOf(random, FAULT_FAMILIES),
    masterLoss: deckOf(random, MASTER_LOSSES),
    disk: deckOf(random, DISK_FAULTS),
    other: deckOf(random, OTHER_FAULTS),
    secondFault: deckOf(random, SECOND_FAULTS),
    restart: deckOf(random, RESTARTS),
    quietRestart: deckOf(random, QUIET_RESTARTS),
    move: deckOf(random, MOVES),
  };
  const withTermination = terminator(seed);
  for (;;) {
    const traffic = draw.traffic();
    // Quiet periods and bulk traffic take time to set up, so they always get a loss of the master.
    const first = traffic === 'steady' ? draw[draw.family()]() : draw.masterLoss();
    yield {
      traffic,
      onShortage: draw.onShortage(),
      action: draw.action(),
      faults: withTermination(faultsOf(random, first, draw.secondFault())),
      restart: traffic === 'quiet' ? draw.quietRestart() : draw.restart(),
      move: draw.move(),
      seed: random.integer(0, SEEDS),
    };
  }
}

export function nameOf({ traffic, onShortage, action, faults, restart, move }: OneSetEpisode): string {
  const parts = [
    traffic,
    onShortage,
    action,
    ...faults.map(({ name }) => name),
    `restart ${restart}`,
    `move ${move}`,
  ];
  return parts.filter((part) => !part.endsWith('none')).join(', ');
}
