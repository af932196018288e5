/** Formats a running group as YAML for the file that `pollux group apply` reads. */
import type { AlignmentPlanAnswer } from '../../contract/alignment.ts';
import { scalarText, sectionLines } from '../../contract/application-text.ts';
import {
  DEFAULT_PRIORITY,
  type GroupDetail,
  type GroupReplica,
  groupChangeSchema,
} from '../../contract/groups.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { canonicalValue, hasValue } from './redis-settings.ts';
import { isLeaving, placeOf } from './server-steps.ts';

/**
 * Only the settings for memory and persistence are exported. Exporting all settings would bury these among
 * Redis' defaults.
 */
const EXPORTED_SETTINGS = ['maxmemory', 'maxmemory-policy', 'appendonly', 'appendfsync', 'save'];

const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

function serverText(server: GroupReplica): string {
  const { client, replication, announced } = server.endpoints;
  const parts = [`${server.id}=${placeOf(server)}`];
  if (server.priority !== DEFAULT_PRIORITY) parts.push(`priority=${server.priority}`);
  if (replication !== client) parts.push(`replication=${replication}`);
  if (announced !== null) parts.push(`announced=${announced}`);
  return parts.join(',');
}

/**
 * Returns the section `redis` of a group. A setting whose value differs between the servers is omitted,
 * because applying an exported file must change nothing.
 */
function settingLines(servers: AlignmentPlanAnswer['servers']): string[] {
  const read = servers.flatMap(({ settings }) => (settings === undefined ? [] : [settings]));
  const redis: Record<string, string> = {};
  const comments: string[] = [];
  for (const name of EXPORTED_SETTINGS) {
    const value = read[0]?.[name];
    if (value === undefined || canonicalValue(name, value) === null) continue;
    if (read.every((settings) => hasValue(name, value, settings[name]))) redis[name] = value;
    else comments.push(`# The servers differ in ${name}, so it is left out.`);
  }
  return read.length === 0 ? [] : [...comments, ...sectionLines({ redis })];
}

export function groupLines(group: GroupDetail, settings: AlignmentPlanAnswer['servers']): string[] {
  if (group.watchOnly)
    return [`# ${group.name} is only watched, and is left out until '${commandFor(group, 'group take')}'.`];
  const fields = Object.keys(groupChangeSchema.shape).map((name) => [name, Reflect.get(group, name)]);
  const servers = group.replicas.filter((server) => !isLeaving(group, server));
  const lines = [
    ...sectionLines({ kind: group.kind === 'redis' ? undefined : group.kind, ...Object.fromEntries(fields) }),
    'servers:',
    ...servers.map((server) => `  - ${scalarText(serverText(server))}`),
    ...settingLines(settings),
  ];
  if (group.access)
    lines.push(
      "# The group's own login and TLS files are not exported. To declare it in another tier, add `access`.",
    );
  return [`${scalarText(group.name)}:`, ...indented(lines)];
}

/** Returns the whole file. `lines` are the results of `groupLines` for all groups. */
export function fileText(cluster: string, lines: readonly string[]): string {
  const hasGroups = lines.some((line) => !line.startsWith('#'));
  return [`cluster: ${scalarText(cluster)}`, hasGroups ? 'groups:' : 'groups: {}', ...indented(lines)].join(
    '\n',
  );
}
