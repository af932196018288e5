/** A tier as the first release has left it: feature level 0, and groups whose servers all have the same passwords. */
import type { DriverPort } from '../../../src/core/node/ports.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { encodeCommand } from '../../../src/core/state/command-codec.ts';
import { CAPABILITIES } from '../../../src/core/state/state.ts';
import { FIRST_ACCOUNTS } from '../../support/first-accounts.ts';
import { bootstrapOf } from '../world/node-options.ts';
import { STANDINGS, type TierSize } from '../world/places.ts';
import { SimulatedDisk } from '../world/simulated-disk.ts';
import type { TierGroup } from './broker-tier.ts';

const declaring = ({ key, declaration }: TierGroup): Command => ({
  ...declaration,
  type: 'group.add',
  key,
  capabilities: CAPABILITIES,
  preferredMaster: must(declaration.replicas[0], 'a group has a server').id,
  recordId: `${declaration.name}-adoption`,
  by: 'operator',
  wallMs: 0,
});

/** A log that founds the tier and declares the groups. It has no record of the servers' settings or users. */
export function firstReleaseDisk(size: TierSize, groups: readonly TierGroup[]): SimulatedDisk {
  const commands: Command[] = [
    { type: 'tier.bootstrap', ...bootstrapOf('first-release', STANDINGS[size]) },
    ...groups.map(declaring),
  ];
  const entries = commands.map(
    (command, at) => ({ index: at + 1, term: 1, kind: 'command', data: encodeCommand(command) }) as const,
  );
  const disk = new SimulatedDisk();
  const hardState = { term: 1, votedFor: null, commitIndex: 0 };
  disk.write({ hardState, snapshot: null, truncateFrom: null, entries, compactBelow: null });
  return disk;
}

/** Gives the servers the first release's accounts and no mark, and rewrites no file after the adoption. */
export const withFirstAccounts = (driver: DriverPort): DriverPort => ({
  ...driver,
  control: ({ target, action, ...request }) =>
    driver.control({
      ...request,
      target: { ...target, accounts: FIRST_ACCOUNTS },
      action: action.kind === 'check' ? { ...action, writeFile: false } : action,
    }),
});
