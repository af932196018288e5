/**
 * Compares a master with another server of its group, and says what each difference would cost if that server were
 * promoted. Plans, alerts and `group align` all use this code, so they report the same differences in the same words.
 */
import { type Carry, canLoad, releaseOrder, type ServerProfile, versionText } from './server-profile.ts';
import {
  COMPARED_SETTINGS,
  type ComparedSetting,
  evictionReach,
  memoryLimitIn,
  memoryShortfall,
  valueText,
} from './server-settings.ts';
import { userDifferences, usersToCarry } from './user-differences.ts';

export type Difference = {
  readonly code: string;
  /** The name of the setting or module. */
  readonly what: string;
  readonly message: string;
  /**
   * What a failover to this server would cost. `data`: acknowledged data would be lost. `behaviour`: applications would
   * notice. `none`: nothing, so the difference is only listed in plans.
   */
  readonly cost: 'data' | 'behaviour' | 'none';
  /** Applications could not work after a failover. Like a loss of data, that makes a plan fail. */
  readonly locksOut?: boolean;
  /** What an operator has to do on the server's host; null if `group align` repairs the difference. */
  readonly remedy: string | null;
};

const NOTHING_TO_DO = 'it stays as it is';
/**
 * The remedy for a slave that lacks data although its offset equals the master's. Only an empty start triggers a full
 * resync then.
 */
export const START_EMPTY = 'restart it without its data files, so that it copies the master anew';

function settingDifference(
  { effect, strength, essence = String, needsRestart }: ComparedSetting,
  name: string,
  master: ServerProfile,
  other: ServerProfile,
): Difference | null {
  const wanted = master.settings[name];
  const found = other.settings[name];
  if (wanted === undefined || found === undefined || essence(wanted) === essence(found)) return null;
  const stated = (cost: Difference['cost'], consequence: string, remedy: string | null): Difference => ({
    code: 'settingDiffers',
    what: name,
    message: `${name} is ${valueText(found)} here and ${valueText(wanted)} on the master: ${consequence}`,
    cost,
    remedy,
  });
  if (strength !== undefined && strength(found) >= strength(wanted))
    return stated('none', 'a failover to it costs nothing', NOTHING_TO_DO);
  const own = memoryLimitIn(other.settings);
  if (name in memoryShortfall(memoryLimitIn(master.settings), own)) {
    return evictionReach(own) > 0
      ? stated('data', 'as a master it would evict acknowledged keys', null)
      : stated('behaviour', 'as a master it would refuse writes sooner', null);
  }
  const remedy = needsRestart ? `write ${name} ${valueText(wanted)} into its file and restart it` : null;
  return stated(name === 'databases' ? 'data' : 'behaviour', `after a failover to it, ${effect}`, remedy);
}

const settingDifferences = (master: ServerProfile, other: ServerProfile): Difference[] =>
  COMPARED_SETTINGS.flatMap((setting) =>
    setting.names.flatMap((name) => settingDifference(setting, name, master, other) ?? []),
  );

const missingModules = (master: ServerProfile, other: ServerProfile): string[] =>
  master.modules.map(({ name }) => name).filter((name) => !other.modules.some((one) => one.name === name));

function moduleDifferences(master: ServerProfile, other: ServerProfile): Difference[] {
  const code = 'moduleDiffers';
  const missing = missingModules(master, other).map(
    (what): Difference => ({
      code,
      what,
      message: `it lacks the master's module ${what}: it acknowledges that module's writes and drops them`,
      cost: 'data',
      remedy: `add the loadmodule line to its file, and ${START_EMPTY}`,
    }),
  );
  const unequal = other.modules.flatMap(({ name, version }): Difference[] => {
    const wanted = master.modules.find((one) => one.name === name)?.version ?? 'missing';
    if (wanted === version) return [];
    const message = `module ${name} is ${version} here and ${wanted} on the master: one may not load what the other writes`;
    return [{ code, what: name, message, cost: 'none', remedy: 'load the same modules on all servers' }];
  });
  return [...missing, ...unequal];
}

const missingCommands = (master: ServerProfile, other: ServerProfile): string[] =>
  (other.renamedWrites ?? []).filter((name) => master.renamedWrites?.includes(name) === false);

const commandDifferences = (master: ServerProfile, other: ServerProfile): Difference[] =>
  missingCommands(master, other).map((what) => ({
    code: 'commandDiffers',
    what,
    message: `${what} is renamed here and not on the master: it acknowledges that command and drops it`,
    cost: 'data',
    remedy: `give it the master's rename-command lines, and ${START_EMPTY}`,
  }));

/**
 * Describes a difference in Redis version. Versions differ during every rolling upgrade, so that alone neither fails a
 * plan nor raises an alert.
 */
function versionDifferences({ version: master }: ServerProfile, { version }: ServerProfile): Difference[] {
  if (version === master) return [];
  const consequences = [
    ...(canLoad(version, master) ? [] : ["it cannot load the master's snapshot in a full resync"]),
    ...(canLoad(master, version) ? [] : ['after a failover to it, the old master cannot load its snapshot']),
    ...(releaseOrder(version) < releaseOrder(master) ? ['it drops commands that only the master knows'] : []),
  ];
  const consequence = consequences.join(', and ') || "each loads the other's snapshot";
  const message = `its version is ${versionText(version)}, the master's is ${versionText(master)}: ${consequence}`;
  const remedy = 'bring all servers to one version, the master last';
  return [{ code: 'versionDiffers', what: 'version', message, cost: 'none', remedy }];
}

export const differencesOf = (master: ServerProfile, other: ServerProfile): Difference[] => [
  ...settingDifferences(master, other),
  ...moduleDifferences(master, other),
  ...commandDifferences(master, other),
  ...userDifferences(master.users, other.users),
  ...versionDifferences(master, other),
];

export const isCarried = ({ remedy }: Difference): boolean => remedy === null;

export const worstCost = (differences: readonly Difference[]) =>
  (['data', 'behaviour'] as const).find((worst) => differences.some(({ cost }) => cost === worst));

/** The settings and users that repair every difference that needs no manual remedy. */
export function carryFor(master: ServerProfile, other: ServerProfile): Carry {
  const names = settingDifferences(master, other)
    .filter(isCarried)
    .map(({ what }) => what);
  const users = usersToCarry(master.users, other.users);
  return {
    ...(users.length === 0 ? {} : { users }),
    settings: Object.fromEntries(Object.entries(master.settings).filter(([name]) => names.includes(name))),
  };
}

/** Why a slave may lack data although its offset is complete; null if there is no sign of that. */
export function gapOf(master: ServerProfile, slave: ServerProfile): string | null {
  if (slave.hasEvictedAlone) return 'it has evicted keys by itself (replica-ignore-maxmemory no)';
  if (Number(slave.settings['databases']) <= master.highestDatabase)
    return `it lacks database ${master.highestDatabase}, in which the master has keys`;
  if (slave.failedCommands === 0) return null;
  // `failedCommands` is never reset, so it counts as evidence only together with a cause that still exists.
  const dropped = 'it has dropped commands of the master';
  const [module] = missingModules(master, slave);
  if (module !== undefined) return `${dropped}, whose module ${module} it lacks`;
  const commands = missingCommands(master, slave);
  if (commands.length > 0) return `${dropped}, and rename-command has taken ${commands.join(', ')} from it`;
  const isOlder = releaseOrder(slave.version) < releaseOrder(master.version);
  return isOlder ? `${dropped}, whose ${versionText(master.version)} is newer than its own version` : null;
}
