/** The step that gives all servers of a group the Redis settings of the file, as `pollux group align --set` does. */
import type { AlignmentPlanAnswer } from '../../contract/alignment.ts';
import { alignGroup, askToAlign, FILES_WAIT_MS } from '../commands/group-align.ts';
import { failureText } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { type GroupPlanStep, type GroupPlanSteps, NO_STEPS, onlyProblems } from './plan.ts';
import { hasValue, type RedisSettings } from './redis-settings.ts';

export const valueText = (value: string): string => (/^\S+$/.test(value) ? value : `"${value}"`);

export const settingStep = (
  invocation: Invocation,
  group: string,
  wanted: RedisSettings,
  lines: readonly string[],
): GroupPlanStep => ({
  lines,
  run: () =>
    alignGroup(invocation, {
      positionals: [group],
      options: { set: Object.entries(wanted), maxWait: FILES_WAIT_MS },
    }),
});

/**
 * Returns each server's current Redis settings, or an error message. It reads them by asking for a plan of
 * `group align`, which also refuses a `maxmemory` in `wanted` that is below the size of the master's data.
 */
export async function readSettings(
  invocation: Invocation,
  group: string,
  wanted: RedisSettings,
): Promise<AlignmentPlanAnswer['servers'] | string> {
  const answer = await askToAlign(invocation, group, { set: wanted, plan: true });
  if (!answer.ok) return failureText(answer.failure);
  const servers = answer.value.kind === 'plan' ? answer.value.plan.servers : [];
  return servers.some(({ settings }) => settings !== undefined)
    ? servers
    : 'the Redis settings of no server could be read';
}

function differenceLines(servers: AlignmentPlanAnswer['servers'], wanted: RedisSettings): string[] {
  return Object.entries(wanted).flatMap(([name, value]) => {
    const differing = servers.filter(
      ({ settings }) => settings !== undefined && !hasValue(name, value, settings[name]),
    );
    if (differing.length === 0) return [];
    const found = new Set(differing.map(({ settings }) => valueText(settings?.[name] ?? '')));
    const ids = differing.map(({ replica }) => replica).join(', ');
    return `redis ${name}: ${[...found].join(' or ')} -> ${valueText(value)}, on ${ids}`;
  });
}

/**
 * Plans the step that applies the file's Redis settings. With `hasNewServers`, the step runs even if all
 * existing servers match the file, because a new server inherits only those settings of the master that
 * matter to a failover.
 */
export async function planSettings(
  invocation: Invocation,
  group: string,
  wanted: RedisSettings,
  hasNewServers: boolean,
): Promise<GroupPlanSteps> {
  if (Object.keys(wanted).length === 0) return NO_STEPS;
  const servers = await readSettings(invocation, group, wanted);
  if (typeof servers === 'string') return onlyProblems(servers);
  const lines = differenceLines(servers, wanted);
  if (hasNewServers) lines.push("each new server gets the file's Redis settings");
  if (lines.length === 0) return NO_STEPS;
  for (const { replica, changes, error } of servers) {
    if (error !== null) lines.push(`${replica} gets the settings when it is back; ${error}`);
    // `group align` also copies the master's other settings and its users to the slaves, so the plan lists
    // those changes too.
    lines.push(
      ...changes.filter((change) => change.startsWith('align: ')).map((change) => `${replica}: ${change}`),
    );
  }
  return { steps: [settingStep(invocation, group, wanted, lines)], problems: [] };
}
