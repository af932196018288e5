/** Endpoints that add, replace, remove and drain servers of a running group. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { ClientReply, ClientRequest } from '../../core/leader/requests.ts';
import { replicaId } from '../../core/primitives/identifiers.ts';
import { refused } from '../../core/primitives/refusal.ts';
import { pendingOf } from '../../core/state/groups/server-changes.ts';
import type { BrokerGroup, MetadataState } from '../../core/state/state.ts';
import { replicaIdSchema } from '../../core/state/state-parts.ts';
import {
  type HttpListenerPorts,
  keyOf,
  readBarrier,
  requireGroup,
  serveBody,
  withFieldNamed,
} from '../endpoint.ts';
import { sealerOf } from './group-access.ts';
import { declaredReplicaOf, plannedOrCommitted } from './groups.ts';

/** Retries while the group is busy. A server is often replaced just after it died, while its group still recovers. */
const WHILE_BUSY = { tries: 20, pauseMs: 100 } as const;

const isBusy = (reply: ClientReply): boolean =>
  !reply.ok && ['busy', 'notActive'].includes(reply.refusal.code);

async function submit(
  ports: HttpListenerPorts,
  request: Extract<ClientRequest, { type: 'addReplica' | 'orderReplica' }>,
) {
  let reply = await ports.nodeApi.submit(request);
  for (let tries = 1; isBusy(reply) && tries < WHILE_BUSY.tries; tries += 1) {
    await new Promise<void>((resolve) => ports.timers.after(WHILE_BUSY.pauseMs, resolve));
    reply = await ports.nodeApi.submit(request);
  }
  // The caller polls this node for progress next, so the node has to have applied the change.
  if (reply.ok && !request.planOnly) await readBarrier(ports);
  return plannedOrCommitted(request.type, withFieldNamed(reply, 'key', 'group'));
}

/**
 * Chooses the id of a server that is being added. A server that pollux has already configured accepts only the
 * credentials of its former id, so it keeps that id. Any other server gets a number above those in use.
 */
function idFor({ groups }: MetadataState, group: BrokerGroup, address: string): string {
  const pending = pendingOf(group).map(({ server }) => server);
  const same = pending.find(({ endpoints }) => endpoints.client.toLowerCase() === address.toLowerCase());
  if (same !== undefined) return same.id;
  const prefix = `${group.name}-`;
  const numbers = [...groups.values()]
    .flatMap(({ cluster, replicas }) => (cluster === group.cluster ? replicas : []))
    .concat(pending)
    .flatMap(({ id }) => (id.startsWith(prefix) ? [Number(id.slice(prefix.length))] : []))
    .filter(Number.isSafeInteger);
  return `${prefix}${Math.max(group.replicas.length, ...numbers) + 1}`;
}

export const replicaAdd = serveBody(ENDPOINTS.replicaAdd, ({ parameters, query, body, by, ports }) => {
  const state = ports.nodeApi.state();
  const group = requireGroup(state, keyOf(query, parameters.group));
  if (!group.ok) return group;
  const id = body.server.id ?? idFor(state, group.value, body.server.endpoints.client);
  if (!replicaIdSchema.safeParse(id).success)
    return refused(
      'invalidRequest',
      "The group's name is too long to make an id of it. Give the server an id.",
      { field: 'server.id' },
    );
  const seal = sealerOf(ports, body.login);
  if (!seal.ok) return seal;
  return submit(ports, {
    type: 'addReplica',
    group: group.value.key,
    ...(seal.value && { login: seal.value(group.value.key) }),
    server: declaredReplicaOf(body.server, id),
    replaces: body.replaces === null ? null : replicaId(body.replaces),
    alignSettings: body.alignSettings,
    planOnly: body.plan,
    by,
  });
});

export const replicaOrder = serveBody(ENDPOINTS.replicaOrder, ({ parameters, query, body, by, ports }) =>
  submit(ports, {
    type: 'orderReplica',
    group: keyOf(query, parameters.group),
    replica: replicaId(parameters.replica),
    order: body.order,
    planOnly: body.plan,
    by,
  }),
);
