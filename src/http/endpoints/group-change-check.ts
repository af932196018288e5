/**
 * Checks all requests with which `pollux group apply` would change one group, before the command sends the
 * first of them. Each request is checked against the group as it will be after the earlier requests, by the
 * same rules that will decide the real request.
 */
import type { z } from 'zod';
import { ENDPOINT_ACCESS, ENDPOINTS, type EndpointName } from '../../contract/endpoints.ts';
import { hasPermission } from '../../core/access/roles.ts';
import { checkDetection } from '../../core/leader/rules.ts';
import { replicaId } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { isSetAside, whyNeeded } from '../../core/promotion/draining.ts';
import { ruleOfMembers, waitCountForAnyMaster } from '../../core/promotion/write-rule.ts';
import { checkNoTopics } from '../../core/state/groups/declare.ts';
import { afterAdd, afterOrder } from '../../core/state/groups/server-changes.ts';
import { settingsAfter } from '../../core/state/groups/settings.ts';
import { activeSyncSet, findReplica, masterOf } from '../../core/state/queries.ts';
import type { BrokerGroup, MetadataState } from '../../core/state/state.ts';
import { type Caller, type HttpListenerPorts, keyOf, requireGroup, serveBody } from '../endpoint.ts';
import { checkFields, checkScope } from '../scopes.ts';
import { declaredReplicaOf, groupSetCommand } from './groups.ts';

type Changes = z.output<typeof ENDPOINTS.groupChangeCheck.body>;

/** A placeholder for the author. The commands in this file are only checked, and never committed. */
const NO_AUTHOR = { by: '', wallMs: 0 } as const;
const NO_PREPARATION = {
  kind: 'prepare',
  incarnation: null,
  asFound: null,
  carry: null,
  replaces: null,
} as const;

function checkRights(
  state: MetadataState,
  caller: Caller,
  group: BrokerGroup,
  changes: Changes,
): Result<null>[] {
  const requests = new Map<EndpointName, unknown>();
  if (changes.add.length > 0) requests.set('replicaAdd', {});
  if (changes.align) requests.set('groupAlign', {});
  if (changes.change) requests.set('groupChange', changes.change);
  if (changes.remove.length > 0) requests.set('replicaOrder', { order: 'remove' });
  if (changes.release) requests.set('groupRemove', {});
  return [...requests].map(([name, body]) => {
    const { permission } = ENDPOINT_ACCESS[name];
    const request = { parameters: { group: group.name }, query: { cluster: group.cluster }, body };
    const inScope = checkScope(name, permission, caller, request, state);
    return inScope.ok ? checkFields(name, permission, caller, request) : inScope;
  });
}

function withServers(state: MetadataState, before: BrokerGroup, { add }: Changes): Result<BrokerGroup> {
  let group = before;
  for (const declared of add) {
    const server = declaredReplicaOf(declared, declared.id);
    const added = afterAdd(state, group, {
      type: 'replica.add',
      key: group.key,
      server,
      preparation: NO_PREPARATION,
      ...NO_AUTHOR,
    });
    if (!added.ok) return added;
    group = { ...group, replicas: [...group.replicas, { ...server, incarnation: null }] };
  }
  return accepted(group);
}

function withSettings(
  { probeIntervalMs = 0 }: HttpListenerPorts,
  group: BrokerGroup,
  { change }: Changes,
): Result<BrokerGroup> {
  if (change === undefined) return accepted(group);
  const command = groupSetCommand(group.key, change, NO_AUTHOR);
  const { detectionMs } = change;
  const detectable =
    detectionMs === undefined
      ? accepted(null)
      : checkDetection({ options: { probeIntervalMs } }, detectionMs);
  return detectable.ok ? accepted({ ...group, ...settingsAfter(group, command) }) : detectable;
}

/**
 * Returns the slaves that will be in the sync set after the changes: the current members that remain, and the
 * new servers.
 */
function membersOf(group: BrokerGroup, { add }: Changes) {
  const present = (activeSyncSet(group)?.members ?? []).filter((member) => !isSetAside(group, member));
  const added = add.map(({ id }) => ({ replica: replicaId(id) }));
  return [...present, ...added].filter(({ replica }) => findReplica(group, replica) !== null);
}

function withoutServers(before: BrokerGroup, changes: Changes): Result<BrokerGroup> {
  let group = before;
  for (const id of changes.remove.map(replicaId)) {
    const ordered = afterOrder(group, {
      type: 'replica.order',
      key: group.key,
      replica: id,
      order: 'remove',
      ...NO_AUTHOR,
    });
    if (!ordered.ok) return ordered;
    const removed = findReplica(group, id);
    if (removed === null) continue;
    const wasMember = membersOf(group, changes).some(({ replica }) => replica === id);
    group = { ...group, replicas: group.replicas.filter((one) => one !== removed) };
    const slaves = group.replicas.flatMap((one) =>
      one.id === before.master || one.leaving ? [] : { replica: one.id },
    );
    const why =
      whyNeeded(group, removed, slaves) ??
      (wasMember ? whyNeeded(group, removed, membersOf(group, changes)) : null);
    if (why !== null) return refused('preflightFailed', why);
  }
  return accepted(group);
}

/**
 * Warns of the effects on clients: a policy that the slaves will not meet, or a different count for `WAIT`.
 */
function warningsOf(before: BrokerGroup, after: BrokerGroup, changes: Changes): string[] {
  const warnings: string[] = [];
  const master = masterOf(after);
  if (
    !changes.release &&
    master !== null &&
    ruleOfMembers(after, master.site, membersOf(after, changes)).short
  ) {
    const effect =
      after.onShortage === 'block'
        ? 'no write will be acknowledged'
        : 'writes will be acknowledged with fewer copies';
    warnings.push(`the slaves that are in sync will not meet the policy ${after.policy}, so ${effect}`);
  }
  const waitCount = waitCountForAnyMaster(after);
  if (after.kind === 'redis' && waitCount !== waitCountForAnyMaster(before))
    warnings.push(
      `programs that send WAIT themselves will need the count ${waitCount} instead of ${waitCountForAnyMaster(before)}`,
    );
  return warnings;
}

export const groupChangeCheck = serveBody(
  ENDPOINTS.groupChangeCheck,
  ({ parameters, query, body, caller, ports }) => {
    const state = ports.nodeApi.state();
    const found = requireGroup(state, keyOf(query, parameters.group));
    if (!found.ok) return found;
    const enlarged = withServers(state, found.value, body);
    const changed = enlarged.ok ? withSettings(ports, enlarged.value, body) : enlarged;
    const after = changed.ok ? withoutServers(changed.value, body) : changed;
    const checks: Result<unknown>[] = [after];
    if (body.release) checks.push(checkNoTopics(state, found.value.key));
    const warnings = after.ok ? warningsOf(found.value, after.value, body) : [];
    // A token that may not operate, such as a reader's, gets only a warning, so that it can check for drift
    // from the file. An apply with that token is refused at its first request, and so cannot be left half
    // done.
    if (caller !== null && hasPermission(caller.grant.role, 'operate'))
      checks.push(...checkRights(state, caller, found.value, body));
    else warnings.push("applying this needs an operator's token, and this request had none");
    const problems = new Set(checks.flatMap((checked) => (checked.ok ? [] : checked.refusal.message)));
    return accepted({ problems: [...problems], warnings });
  },
);
