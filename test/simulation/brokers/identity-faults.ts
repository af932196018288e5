/** Addresses that are given out again, and files that are put back: how they are drawn, and what they do to a server. */
import type { Dice } from '../profiles/dice.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { parseServerFile } from '../redis/server-settings.ts';
import type { BrokerFault, PlannedStrike } from './broker-plan.ts';
import { ADMIN, type BrokerTier } from './broker-tier.ts';

type IdentityFault = Extract<BrokerFault, { kind: 'putFileBack' | 'giveAddressAway' }>;

const MOST_FAULTS = 3;
/** Settings that an operator's template has, too. */
const OF_THE_TEMPLATE = ['appendonly', 'save', 'repl-diskless-sync-delay', 'repl-backlog-size'];

export function drawIdentityFaults(dice: Dice, withinMs: number): PlannedStrike[] {
  return Array.from({ length: dice.random.integer(0, MOST_FAULTS + 1) }, () => {
    const victim = dice.pick(['master', 'member', 'anyServer'] as const);
    const brokers: IdentityFault = dice.chance(0.6)
      ? { kind: 'putFileBack', victim, downMs: dice.random.integer(1, 1_500), hasReplicaOf: dice.chance(0.4) }
      : { kind: 'giveAddressAway', victim, forMs: dice.random.integer(500, 4_000) };
    return { atMs: dice.random.integer(0, withinMs), after: null, strike: { brokers } };
  });
}

export function strikeIdentity(tier: BrokerTier, server: ModelServer | null, fault: IdentityFault): boolean {
  if (server?.process == null || server.isLent) return false;
  if (fault.kind === 'giveAddressAway') {
    const giveBack = server.lend(parseServerFile('appendonly yes'), [{ key: 'of-a-stranger', value: '1' }]);
    tier.world.at(fault.forMs, giveBack);
    return true;
  }
  const { settings } = server.process;
  const [first = server] = tier.groupOf(server).servers;
  const template = [
    `user ${ADMIN.username} on >${ADMIN.password} ~* &* +@all`,
    ...OF_THE_TEMPLATE.map((name) => `${name} ${settings.text(name)}`),
    ...(fault.hasReplicaOf && first !== server ? [`replicaof 127.0.0.1 ${first.port}`] : []),
  ];
  server.kill();
  server.file = parseServerFile(template.join('\n'));
  tier.world.at(fault.downMs, () => server.start());
  return true;
}
