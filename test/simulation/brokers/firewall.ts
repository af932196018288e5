/** A firewall between all machines that forgets the connections of nodes and slaves, and lets new ones through. */
import type { Dice } from '../profiles/dice.ts';
import { Violation } from '../world/violation.ts';
import type { PlannedStrike } from './broker-plan.ts';
import type { BrokerTier } from './broker-tier.ts';

const SHARE_OF_RUNS = 0.4;
/** Longer than all faults of a run last, and shorter than Redis's own timeout. */
const RECONNECTED_WITHIN_SECONDS = 40;

export function drawForgetting(dice: Dice, latestMs: number): readonly PlannedStrike[] {
  if (!dice.chance(SHARE_OF_RUNS)) return [];
  const after = dice.chance(0.3) ? ({ moment: 'server.resyncs', delayMs: 0 } as const) : null;
  return [
    { atMs: dice.random.integer(0, latestMs), after, strike: { brokers: { kind: 'forgetConnections' } } },
  ];
}

export function forgetConnections({ network, world, servers }: BrokerTier): void {
  network.firewallRestarts += 1;
  world.at(RECONNECTED_WITHIN_SECONDS * 1_000, () => {
    for (const { address, process } of servers.values()) {
      if (process === null || process.link.waitingSeconds() < RECONNECTED_WITHIN_SECONDS - 1) continue;
      throw new Violation(
        'a slave on a dead connection connects again',
        `${address} is still ${process.link.state}`,
      );
    }
  });
}
