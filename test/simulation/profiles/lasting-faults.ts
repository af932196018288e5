/** Draws the faults of the profile `outages`. Each lasts until a given time. */
import { nodeName, siteName } from '../../../src/core/primitives/identifiers.ts';
import type { BrokerFault, PlannedStrike } from '../brokers/broker-plan.ts';
import { type Dice, whole } from './dice.ts';

export const IDCS = ['idc-a', 'idc-b'] as const;
const NODES = ['pollux-a', 'pollux-b', 'pollux-w'] as const;
const VICTIMS = ['master', 'master', 'nearMember', 'farMember', 'candidate'] as const;
/** Faults that are drawn together begin within this time. */
const SPREAD_MS = 3_000;
const HAND_OVER_EVERY_MS = 7_000;

type Strike = PlannedStrike['strike'];
type Draw<Drawn> = (dice: Dice, forMs: number) => readonly Drawn[];

const cut = (traffic: 'steering' | 'replication', from: string, to: string, forMs: number): BrokerFault => ({
  kind: 'cutBrokers',
  traffic,
  from,
  to,
  bothWays: true,
  forMs,
});

const CLEAN_FAULTS: readonly [Draw<BrokerFault>, ...Draw<BrokerFault>[]] = [
  (dice, downMs) => [{ kind: 'killServer', victim: dice.pick(VICTIMS), downMs }],
  (dice, forMs) => [{ kind: 'stopServer', victim: dice.pick(VICTIMS), forMs }],
  (dice, forMs) => [{ kind: 'lagReplica', victim: dice.pick(VICTIMS), forMs }],
  (_dice, forMs) => [cut('replication', 'idc-a', 'idc-b', forMs)],
  (dice, forMs) => {
    const idc = dice.pick(IDCS);
    return NODES.filter(() => dice.chance(0.85)).map((node) => cut('steering', node, idc, forMs));
  },
  () => [{ kind: 'attachByHand', victim: 'master', to: 'member' }],
  (dice, forMs) => [
    dice.pick<BrokerFault>([
      { kind: 'forgetConnections' },
      { kind: 'giveAddressAway', victim: dice.pick(VICTIMS), forMs },
      { kind: 'failoverByHand', victim: 'master', to: 'member', force: true, timeoutMs: forMs },
    ]),
  ],
  (dice, forMs) => [{ kind: 'stopAutomatic', where: dice.pick(['group', ...IDCS]), expires: false, forMs }],
  (dice) => [
    dice.chance(0.5) ? { kind: 'switchover', to: null } : { kind: 'evacuate', idc: 'idc-a', parallel: 1 },
  ],
];

const cleanFault: Draw<Strike> = (dice, forMs) =>
  dice
    .pick(CLEAN_FAULTS)(dice, forMs)
    .map((brokers) => ({ brokers }));

export const narrowLine: Draw<Strike> = (dice, forMs) => [
  { brokers: { kind: 'narrowLine', bytesPerSecond: dice.pick([2_000, 3_000, 5_000]), forMs } },
];

/** With the smaller limit, the answer to `INFO` vanishes too. The nodes' own connection stalls at its first large message. */
const largePacketsVanish: Draw<Strike> = (dice, forMs) => [
  { brokers: { kind: 'largePacketsVanish', largestBytes: dice.pick([500, 1_900]), forMs } },
  { world: { kind: 'cut', from: [nodeName('pollux-a')], to: [nodeName('pollux-b')], bothWays: true, forMs } },
];

/** Both IDCs still reach the witness, so a group may go on for the clients of only one of them. */
const cutLine: Draw<Strike> = (_dice, forMs) => [
  { world: { kind: 'cut', from: [siteName('idc-a')], to: [siteName('idc-b')], bothWays: true, forMs } },
];

const GREY_FAULTS: readonly [Draw<Strike>, ...Draw<Strike>[]] = [
  narrowLine,
  cutLine,
  largePacketsVanish,
  (dice, forMs) => [
    dice.chance(0.75)
      ? {
          brokers: {
            kind: 'slowServerDisk',
            victim: dice.pick(VICTIMS),
            stallMs: dice.pick([300, 1_500, 4_000]),
            forMs,
          },
        }
      : { world: { kind: 'slowDisk', node: 'leader', writeMs: 200, forMs } },
  ],
  (dice, forMs) => [
    { brokers: { kind: 'refuseFresh', victim: dice.pick(VICTIMS), by: 'maxclients', forMs } },
  ],
];

export const greyFault: Draw<Strike> = (dice, forMs) => dice.pick(GREY_FAULTS)(dice, forMs);
export const anyFault: Draw<Strike> = (dice, forMs) =>
  (dice.chance(0.4) ? greyFault : cleanFault)(dice, forMs);

/** A fault in the master's IDC. Once the other IDC is lost, most other faults would change nothing. */
export const faultBesideMaster: Draw<Strike> = (dice, forMs) => {
  const brokers = dice.pick<BrokerFault>([
    { kind: 'refuseFresh', victim: 'master', by: 'maxclients', forMs },
    { kind: 'lagReplica', victim: 'nearMember', forMs },
    { kind: 'killServer', victim: dice.pick(['master', 'nearMember']), downMs: forMs },
    { kind: 'slowServerDisk', victim: dice.pick(['master', 'nearMember']), stallMs: 4_000, forMs },
  ]);
  return [{ brokers }];
};

/** One fault that begins soon after `fromMs`. */
export function lasting(dice: Dice, draw: Draw<Strike>, fromMs: number, untilMs: number): PlannedStrike[] {
  const atMs = fromMs + whole(dice.upTo(SPREAD_MS));
  return draw(dice, untilMs - atMs).map((strike) => ({ atMs, after: null, strike }));
}

/** Several faults at once, of which some wait for a step of a failover. */
export function faultsTogether(dice: Dice, untilMs: number): PlannedStrike[] {
  return Array.from({ length: dice.random.integer(2, 5) }).flatMap(() => {
    const strikes = lasting(dice, dice.chance(0.2) ? greyFault : cleanFault, 0, untilMs);
    const moment = dice.pick(['group.fence', 'group.promote', 'group.changeSyncSet'] as const);
    const after =
      strikes.length === 1 && dice.chance(0.25) ? { moment, delayMs: whole(dice.upTo(20)) } : null;
    return strikes.map((strike) => ({ ...strike, after }));
  });
}

/** A change of leader must delay neither the alert nor the page. */
export function handOvers(dice: Dice, untilMs: number): PlannedStrike[] {
  const strikes: PlannedStrike[] = [];
  for (let atMs = HAND_OVER_EVERY_MS; atMs < untilMs && dice.chance(0.5); atMs += HAND_OVER_EVERY_MS)
    strikes.push({ atMs, after: null, strike: { world: { kind: 'handOver', node: 'leader' } } });
  return strikes;
}
