/** `pollux group export`: prints a cluster's broker groups as a file for `pollux group apply`. */
import { Command } from 'commander';
import type { GroupDetail } from '../../contract/groups.ts';
import { readSettings } from '../groups/setting-steps.ts';
import { done, type Outcome } from '../outcome.ts';
import type { Invocation, Subcommand } from '../register.ts';

/**
 * Reads the Redis settings of a group's servers. A failure is only a warning, so that one group whose servers
 * are down does not prevent the export of the others.
 */
async function settingsOf(invocation: Invocation, { name, kind, watchOnly }: GroupDetail) {
  if (kind !== 'redis' || watchOnly) return [];
  const servers = await invocation.progress.during(
    `reading the settings of ${name}`,
    readSettings(invocation, name, {}),
  );
  if (typeof servers !== 'string') return servers;
  invocation.progress.note(`warning: the Redis settings of ${name} are left out: ${servers}`);
  return [];
}

async function exportGroups(invocation: Invocation): Promise<Outcome> {
  const { ask, cluster } = invocation;
  // The import is late, because help and completion load this module too, and need no schemas.
  const { fileText, groupLines } = await import('../groups/file-text.ts');
  const { groups } = await ask('asking for the groups', 'groupList', { query: { cluster } });
  const lines: string[] = [];
  for (const { name } of groups.filter((one) => one.cluster === cluster)) {
    const group = await ask(`asking for ${name}`, 'groupGet', {
      parameters: { group: name },
      query: { cluster },
    });
    lines.push(...groupLines(group, await settingsOf(invocation, group)));
  }
  const file = fileText(cluster, lines);
  return done({ cluster, file }, file);
}

export const groupExport: Subcommand = (register) =>
  register(
    new Command('export').description("print the cluster's broker groups as a file for 'group apply'"),
    exportGroups,
  );
