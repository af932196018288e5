/** Plans the creation of a group that is in the file, but not yet in the tier. */
import type { GroupDeclarationRequest, GroupPlanAnswer } from '../../contract/groups.ts';
import { must } from '../../core/primitives/assert.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { parseRedisSize } from '../../core/primitives/quantities.ts';
import { accessField, readAccess } from '../access-options.ts';
import { orFail } from '../ask.ts';
import { problemsOf, waitUntilActive } from '../commands/group-add.ts';
import { done, failed, failureText, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import type { Claims } from './claims.ts';
import type { DeclaredGroup } from './file.ts';
import {
  fieldText,
  findingText,
  type GroupFilePlan,
  type GroupPlanStep,
  onlyProblems,
  warningLines,
} from './plan.ts';
import type { RedisSettings } from './redis-settings.ts';
import { settingStep, valueText } from './setting-steps.ts';

const ACTIVE_WITHIN_MS = 60_000;

async function declare(invocation: Invocation, body: GroupDeclarationRequest): Promise<Outcome> {
  const { client, cluster } = invocation;
  const { name } = body;
  const added = done(orFail(await client.call('groupAdd', { query: { cluster }, body })), '');
  // Do not wait for a group of heartbeat brokers to become active, because its brokers may be started much
  // later.
  if (body.kind === 'http') return added;
  const { kind } = await waitUntilActive(invocation, name, ACTIVE_WITHIN_MS);
  return kind === 'active'
    ? added
    : failed(
        'outcomeUnknown',
        `${name} is declared, but not active yet; '${commandFor({ cluster, name }, 'group show')}' says why`,
      );
}

const serverLines = ({ servers, master }: GroupPlanAnswer): string[] =>
  servers.map(({ replica, address, site, inspection }) => {
    const role = replica === master ? 'the master' : 'a slave';
    const preparation =
      inspection?.prepared === false ? '; it is fenced for a moment, and its file is rewritten' : '';
    return `${replica} at ${address}@${site} becomes ${role}${preparation}`;
  });

/**
 * Reports a problem if the file lowers `maxmemory` below the size of the master's data. `group align` checks
 * this too, but only after the group has been declared, when the apply would be left half done.
 */
function memoryProblems({ servers, master }: GroupPlanAnswer, { maxmemory = '0' }: RedisSettings): string[] {
  const memory = servers.find(({ replica }) => replica === master)?.inspection?.memory;
  const wantedBytes = parseRedisSize(maxmemory) ?? 0;
  if (memory === undefined || wantedBytes === 0 || wantedBytes > memory.dataBytes) return [];
  const isTighter = memory.limitBytes === null || wantedBytes < memory.limitBytes;
  return isTighter
    ? [`${master} holds ${memory.dataBytes} bytes, which do not fit into maxmemory ${maxmemory}`]
    : [];
}

export async function planCreation(
  invocation: Invocation,
  wanted: DeclaredGroup,
  claims: Claims,
): Promise<GroupFilePlan> {
  const { name, kind, servers, fields, redis, access } = wanted;
  const head = { group: name, action: 'create', keptServers: [] } as const;
  const body = { name, kind, ...fields, replicas: servers, ...accessField(await readAccess(access)) };
  const answer = await invocation.client.call('groupAdd', {
    query: { cluster: invocation.cluster },
    body: { ...body, plan: true },
  });
  if (!answer.ok) return { ...head, ...onlyProblems(failureText(answer.failure)) };
  const plan = must(answer.value.kind === 'plan' ? answer.value.plan : null, 'a plan was asked for');
  const fieldLines = Object.entries(fields).map(([field, value]) => `${field}: ${fieldText(value)}`);
  const steps: GroupPlanStep[] = [
    {
      lines: [...fieldLines, ...serverLines(plan), ...warningLines(plan)],
      run: () => declare(invocation, body),
    },
  ];
  const settingLines = Object.entries(redis).map(
    ([setting, value]) => `redis ${setting}: ${valueText(value)}`,
  );
  if (settingLines.length > 0) steps.push(settingStep(invocation, name, redis, settingLines));
  const problems = new Set([
    ...problemsOf(plan).map(findingText),
    ...memoryProblems(plan, redis),
    ...servers.flatMap((server, at) =>
      claims.claim(name, server, must(plan.servers[at], 'the plan has every server')),
    ),
  ]);
  return { ...head, steps, problems: [...problems] };
}
