/** The steps that add servers to a running group and remove them, as `pollux server add` and `remove` do. */
import { isDeepStrictEqual } from 'node:util';
import type { GroupDetail, GroupReplica, ReplicaDeclaration } from '../../contract/groups.ts';
import { must } from '../../core/primitives/assert.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { addServer, CHANGE_WAIT_MS, orderServer } from '../commands/server-changes.ts';
import { failureText } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import type { Claims } from './claims.ts';
import { findingText, type GroupPlanStep, type GroupPlanSteps, onlyProblems, warningLines } from './plan.ts';

const WAITING = { wait: true, maxWait: CHANGE_WAIT_MS } as const;

export const placeOf = ({ endpoints, site }: ReplicaDeclaration): string => `${endpoints.client}@${site}`;

export const isSameServer = (one: ReplicaDeclaration, other: ReplicaDeclaration): boolean =>
  one.endpoints.client.toLowerCase() === other.endpoints.client.toLowerCase();

export const isLeaving = ({ serverChanges = [] }: GroupDetail, { id }: GroupReplica): boolean =>
  serverChanges.some(({ replica, stage }) => replica === id && stage === 'leaving');

/**
 * Returns a problem if the file lists an existing server that is being removed, or gives it another id, site,
 * priority or address. No command can change these properties of an existing server.
 */
export function mismatchesOf(held: GroupDetail, server: ReplicaDeclaration): string[] {
  const known = held.replicas.find((one) => isSameServer(one, server));
  if (known === undefined) return [];
  if (isLeaving(held, known))
    return [`${known.id} is being removed; take it out of the file, or apply the file when it has left`];
  const endpoints = { ...known.endpoints, ...server.endpoints, client: known.endpoints.client };
  return isDeepStrictEqual(known, { ...known, ...server, endpoints })
    ? []
    : [
        `${placeOf(server)} has another id, site, priority or address in the group, as '${commandFor(held, 'group show')}' shows; to change these, remove the server and add it again`,
      ];
}

/**
 * Plans the addition of one server. In the result, `added` is the server with the id that it will get. It is
 * absent if the request for the plan failed.
 */
export async function planAddition(
  invocation: Invocation,
  group: string,
  declared: ReplicaDeclaration,
  claims: Claims,
): Promise<GroupPlanSteps & { readonly added?: ReplicaDeclaration & { readonly id: string } }> {
  const { client, cluster } = invocation;
  const body = { server: declared, alignSettings: true, plan: true };
  const answer = await client.call('replicaAdd', { parameters: { group }, query: { cluster }, body });
  if (!answer.ok) return onlyProblems(`${placeOf(declared)} cannot be added: ${failureText(answer.failure)}`);
  const plan = must(answer.value.kind === 'plan' ? answer.value.plan : null, 'a plan was asked for');
  const planned = must(plan.servers[0], 'the plan has the new server');
  const id = declared.id ?? claims.freeId(planned.replica);
  const added = { ...declared, id };
  const withId = (finding: (typeof plan.problems)[number]) =>
    finding.replica === planned.replica ? { ...finding, replica: id } : finding;
  // Keep only the warnings about single servers. This plan's warnings about the whole group ignore the file's
  // other changes, so those come from `checkChanges` instead.
  const warnings = plan.warnings.filter(({ replica }) => replica !== null).map(withId);
  const preparation =
    planned.inspection === null
      ? ''
      : "; it is fenced, gets the master's settings and users, and copies the data";
  const step: GroupPlanStep = {
    lines: [`add ${id} at ${placeOf(added)}${preparation}`, ...warningLines({ ...plan, warnings })],
    run: () => addServer(invocation, group, added, null, { ...WAITING, alignSettings: true }),
  };
  const problems = [
    ...plan.problems.map(withId).map(findingText),
    ...claims.claim(group, added, { ...planned, replica: id }),
  ];
  return { added, steps: [step], problems };
}

export const removalStep = (invocation: Invocation, group: string, server: GroupReplica): GroupPlanStep => ({
  lines: [`remove ${server.id} at ${placeOf(server)}; it leaves the sync set, and keeps its data`],
  run: () => orderServer(invocation, group, server.id, 'remove', WAITING),
});
