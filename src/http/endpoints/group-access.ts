/** A group's own login and TLS settings. This node encrypts their secrets before it forwards them. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { AccessRequest } from '../../contract/group-access.ts';
import type { ServerPort } from '../../core/adoption/server-port.ts';
import { splitAddress } from '../../core/primitives/address.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { flawOfPassword } from '../../core/primitives/secret-strength.ts';
import { afterSetAccess, type SetAccess } from '../../core/state/groups/access.ts';
import { type GroupAccess, hasLogin } from '../../core/state/groups/access-state.ts';
import { accountsOf } from '../../core/state/groups/accounts.ts';
import { refuseUnknownReplica } from '../../core/state/groups/group-changes.ts';
import { masterOf } from '../../core/state/queries.ts';
import type { BrokerGroup, Endpoints, Replica } from '../../core/state/state.ts';
import {
  checkSteeringSecret,
  type HttpListenerPorts,
  keyOf,
  propose,
  requireGroup,
  serveBody,
} from '../endpoint.ts';

export const requireServers = ({ servers }: HttpListenerPorts): Result<ServerPort> =>
  servers === undefined
    ? refused('invalidRequest', 'This node has no section redis in its configuration; ask another node.')
    : accepted(servers);

/** Leaves out the fields that are undefined, which the encoding of commands would not. */
const defined = <Value extends object>(value: Value): Value =>
  Object.fromEntries(Object.entries(value).filter(([, one]) => one !== undefined)) as Value;

function flawOfTls(servers: ServerPort, { tls }: AccessRequest): string | null {
  if (!tls) return null;
  const { ca, certificate: cert, key } = tls;
  if ((cert === undefined) !== (key === undefined)) return 'a client certificate and its key belong together';
  if (key !== undefined && (key === '' || key.length > LIMITS.pemCharacters))
    return 'the key is empty, or too long';
  return servers.flawOfTls({ ...(ca && { ca }), ...(cert && key && { cert, key }) });
}

/** Checks the request's settings, and returns the function that encrypts them for a group. Undefined without any. */
export function sealerOf(
  ports: HttpListenerPorts,
  request: AccessRequest | undefined,
): Result<((group: GroupKey) => GroupAccess) | undefined> {
  if (request === undefined || Object.keys(request).length === 0) return accepted(undefined);
  const servers = requireServers(ports);
  if (!servers.ok) return servers;
  const secret = checkSteeringSecret(ports);
  if (!secret.ok) return secret;
  const flaw = flawOfTls(servers.value, request);
  if (flaw !== null)
    return refused('invalidRequest', `The TLS settings cannot be used: ${flaw}.`, { field: 'access.tls' });
  const { password, admin, tls } = request;
  const [weakness] = [password, admin?.password].flatMap(
    (text) => (text === undefined ? null : flawOfPassword(text)) ?? [],
  );
  if (weakness !== undefined)
    return refused('invalidRequest', `The password ${weakness}.`, { field: 'access' });
  return accepted((group) => {
    const seal = (text: string): string => ports.sealPassword?.(group, text).text ?? '';
    return defined({
      password: password && seal(password),
      admin: admin && { ...admin, password: seal(admin.password) },
      tls: tls && defined({ ...tls, key: tls.key && seal(tls.key) }),
    });
  });
}

export const accessView = ({ password, admin, tls }: GroupAccess) => ({
  users: [...(password === undefined ? [] : ['default']), ...(admin ? [admin.username] : [])],
  tls: tls === undefined ? null : tls !== false,
});

type Ports = Readonly<Record<string, number>>;

function atPort(address: string, { id }: Replica, ports: Ports): string {
  const port = Object.hasOwn(ports, id) ? ports[id] : ports['*'];
  return port === undefined ? address : `${address.slice(0, -splitAddress(address).port.length)}${port}`;
}

function movedEndpoints(replica: Replica, ports: Ports, announcedPorts: Ports): Endpoints {
  const { endpoints } = replica;
  const client = atPort(endpoints.client, replica, ports);
  const announced = atPort(endpoints.announced ?? endpoints.client, replica, announcedPorts);
  return {
    client,
    replication: atPort(endpoints.replication, replica, ports),
    announced: announced === client ? null : announced,
  };
}

function checkPorts(
  group: BrokerGroup,
  { tls }: AccessRequest,
  ports: Ports,
  announcedPorts: Ports,
): Result<null> {
  const stray = Object.keys({ ...ports, ...announcedPorts }).find(
    (id) => id !== '*' && !group.replicas.some((replica) => replica.id === id),
  );
  if (stray !== undefined) return refuseUnknownReplica(group, stray, 'ports');
  if (Object.keys(ports).length === 0) return accepted(null);
  if (group.watchOnly)
    return refused('watchOnly', `${group.key} is only watched. Release it, and add it with the new ports.`);
  if (tls === undefined)
    return refused('invalidRequest', 'Say whether the new ports speak TLS: --tls or --no-tls.', {
      field: 'access.tls',
    });
  // `tls-replication` applies to whichever master a server follows.
  return group.replicas.every(({ id }) => Object.hasOwn(ports, id) || '*' in ports)
    ? accepted(null)
    : refused('invalidRequest', 'Name the port of every server.', { field: 'ports' });
}

/** Refuses unless the very processes that are known answer at their new addresses, with the new TLS settings. */
async function checkServers(
  ports: HttpListenerPorts,
  servers: ServerPort,
  group: BrokerGroup,
): Promise<Result<null>> {
  const problems = await Promise.all(
    group.replicas.map(async ({ id, endpoints: { client: address }, incarnation }) => {
      const accounts = accountsOf(ports.nodeApi.state(), group, id);
      const found = await servers.identify({
        group: group.key,
        replica: id,
        address,
        accounts,
        watchOnly: group.watchOnly,
      });
      if (!found.ok) return [`${id} at ${address}: ${found.refusal.message}`];
      return group.watchOnly || found.value === incarnation
        ? []
        : [`${id} at ${address}: another process answers, or it has just restarted`];
    }),
  );
  return problems.flat().length === 0
    ? accepted(null)
    : refused('preflightFailed', `Nothing was changed. ${problems.flat().join('. ')}.`);
}

/** Refuses a login that the master does not accept, because the producers of the SDK would get its password. */
async function checkLogin(
  ports: HttpListenerPorts,
  servers: ServerPort,
  group: BrokerGroup,
): Promise<Result<unknown>> {
  const master = masterOf(group);
  if (master === null) return accepted(null);
  const accounts = accountsOf(ports.nodeApi.state(), group, master.id);
  // A watch-only server is probed with the operator's login.
  const target = {
    group: group.key,
    replica: master.id,
    address: master.endpoints.client,
    accounts,
    watchOnly: true,
  };
  const found = await servers.identify(target);
  return found.ok
    ? found
    : refused(
        'preflightFailed',
        `Nothing was changed. The login fails at ${master.id}: ${found.refusal.message}`,
      );
}

function detailOf(
  { users, tls }: ReturnType<typeof accessView>,
  ports: Ports,
  announcedPorts: Ports,
): string {
  const portsText = (what: string, byId: Ports): string[] =>
    Object.keys(byId).length === 0 ? [] : [`${what} ${[...new Set(Object.values(byId))].join(', ')}`];
  return [
    ...(users.length === 0 ? [] : [`a new login (${users.join(', ')})`]),
    ...(tls === null ? [] : [tls ? 'TLS' : 'no TLS']),
    ...portsText('port', ports),
    ...portsText('announced port', announcedPorts),
  ].join('; ');
}

export const groupAccessSet = serveBody(
  ENDPOINTS.groupAccessSet,
  async ({ parameters, query, body, by, ports }) => {
    const group = requireGroup(ports.nodeApi.state(), keyOf(query, parameters.group));
    if (!group.ok) return group;
    const servers = requireServers(ports);
    if (!servers.ok) return servers;
    const seal = sealerOf(ports, body.access);
    if (!seal.ok) return seal;
    const portsFit = checkPorts(group.value, body.access, body.ports, body.announcedPorts);
    if (!portsFit.ok) return portsFit;
    const { key, replicas } = group.value;
    const given = seal.value?.(key) ?? {};
    const detail = detailOf(accessView(given), body.ports, body.announcedPorts);
    if (detail === '')
      return refused('invalidRequest', 'Name a login, TLS settings or ports.', { field: 'access' });
    const movesServers = Object.keys(body.ports).length > 0;
    const moved = movesServers || Object.keys(body.announcedPorts).length > 0 ? replicas : [];
    const command: SetAccess = {
      type: 'group.setAccess',
      key,
      by,
      detail,
      wallMs: ports.clock.now().wallMs,
      access: { ...given, ...(movesServers && { replicatesByTls: given.tls !== false }) },
      servers: moved.map((one) => ({
        id: one.id,
        endpoints: movedEndpoints(one, body.ports, body.announcedPorts),
      })),
    };
    const after = afterSetAccess(ports.nodeApi.state(), command);
    if (!after.ok) return after;
    const reached =
      given.tls === undefined ? accepted(null) : await checkServers(ports, servers.value, after.value);
    if (!reached.ok) return reached;
    const loggedIn = hasLogin(given) ? await checkLogin(ports, servers.value, after.value) : accepted(null);
    if (!loggedIn.ok) return loggedIn;
    const committed = body.plan ? accepted({ index: null }) : await propose(ports, command);
    if (!committed.ok) return committed;
    const shown = after.value.replicas.map(({ id, endpoints: { client, announced } }) => ({
      replica: id,
      address: client,
      announced: announced ?? client,
    }));
    return accepted({ index: committed.value.index, detail, servers: shown });
  },
);
