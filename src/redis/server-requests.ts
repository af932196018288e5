/** What a node does at servers and Sentinels by itself, on an operator's request. The leader's actions are in `actions/`. */
import type { FenceFound, ServerPort, TakeoverTest } from '../core/adoption/server-port.ts';
import type { ClockPort } from '../core/node/ports.ts';
import { splitAddress } from '../core/primitives/address.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { type Incarnation, term } from '../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import type { ControlTarget } from '../core/promotion/control.ts';
import { OWN_ACCOUNTS } from '../core/state/groups/accounts.ts';
import { recordOf } from '../core/state/groups/user-record.ts';
import { masterOf } from '../core/state/queries.ts';
import type { BrokerGroup } from '../core/state/state.ts';
import { checkedContext } from '../net/outbound/certificates.ts';
import { passwordHashRule } from './access-rules.ts';
import type { DriverSettings } from './actions/context.ts';
import { type Credentials, openConnection } from './connections.ts';
import { type ControlConnection, openSession } from './control-connection.ts';
import { settingsFor } from './group-access.ts';
import { MIN_REPLICAS_OUT_OF_REACH, REDIS_LIMITS } from './limits.ts';
import { setCommand, timeFenceSettings } from './managed-settings.ts';
import type { ActionStep, Stop } from './outcome.ts';
import { readSettings } from './prepare.ts';
import { probeOnNewConnection } from './probe.ts';
import type { DriverLogger } from './redis-driver.ts';
import { createSentinelClient, sentinelRefusal } from './sentinel-client.ts';
import { readUsers } from './server-file.ts';
import { refuseLivingTier } from './tier-mark.ts';
import { openPassword } from './users/server-users.ts';

/** `login` is the nodes' login at Sentinels. */
type Settings = DriverSettings & { readonly login: Credentials };

const { controlConnectTimeoutMs, controlCommandTimeoutMs } = REDIS_LIMITS;

async function identify(
  settings: Settings,
  clock: ClockPort,
  target: Parameters<ServerPort['identify']>[0],
): Promise<Result<Incarnation>> {
  const { outcome, connection } = await probeOnNewConnection(
    { clock, openConnection },
    settings,
    target,
    controlConnectTimeoutMs,
  );
  connection?.close();
  if (outcome.kind === 'answered') return accepted(outcome.report.incarnation);
  return refused('brokerUnreachable', outcome.kind === 'silent' ? 'it does not answer' : outcome.error);
}

/** The `auth-user` and `auth-pass` of a released group: its own administrator, or else `default` with its newest password. */
function authSettings(settings: Settings, group: BrokerGroup): (readonly [string, string])[] {
  const { owner, applicationPassword } = settings;
  if (group.access?.admin !== undefined && owner !== null)
    return [
      ['auth-user', owner.username],
      ['auth-pass', owner.password],
    ];
  const change = recordOf(group).users.find(({ name }) => name === 'default')?.change;
  const password = change
    ? openPassword({ settings, target: { group: group.key } }, change.password)
    : applicationPassword;
  return password === null ? [] : [['auth-pass', password]];
}

async function monitor(
  ofNodes: Settings,
  ...[group, sentinel]: Parameters<ServerPort['monitor']>
): Promise<Result<readonly string[]>> {
  const settings = settingsFor(ofNodes, { group: group.key, accounts: group });
  const name = group.fromSentinels?.name ?? group.name;
  const { host, port } = splitAddress(masterOf(group)?.endpoints.client ?? '');
  const { address, quorum } = sentinel;
  const opened = await openConnection({
    address,
    tls: settings.tls,
    credentials: settings.login,
    timeoutMs: controlConnectTimeoutMs,
  });
  if (!opened.ok) return sentinelRefusal(address, name, opened);
  const send = (...words: readonly string[]) =>
    opened.value.call(['SENTINEL', ...words], controlCommandTimeoutMs);
  try {
    const monitored = await send('MONITOR', name, host, port, String(quorum));
    // The caller has checked that a Sentinel which knows the name has this master.
    if (!monitored.ok && !/Duplicate/i.test(monitored.detail))
      return sentinelRefusal(address, name, monitored);
    const left: string[] = [];
    // One command for each setting, because a Sentinel refuses scripts unless it has `deny-scripts-reconfig no`.
    for (const [option, value] of [...authSettings(settings, group), ...sentinel.settings]) {
      const set = await send('SET', name, option, value);
      if (!set.ok && !option.endsWith('-script')) return sentinelRefusal(address, name, set);
      if (!set.ok) left.push(`${option} ${value}`);
    }
    return accepted(left);
  } finally {
    opened.value.close();
  }
}

const refusalOf = ({ address }: ControlTarget, { reason, detail }: Stop) =>
  refused(
    reason === 'unreachable' ? 'brokerUnreachable' : 'brokerRefused',
    `The master at ${address} cannot be changed: ${detail}`,
  );

async function liftOn(
  session: ControlConnection,
  ...[target, incarnation, isApplied]: Parameters<ServerPort['liftTimeFence']>
): Promise<Result<FenceFound>> {
  const [report, found] = await Promise.all([
    session.report(),
    readSettings(session, ['min-replicas-to-write']),
  ]);
  if (!report.ok) return refusalOf(target, report);
  if (!found.ok) return refusalOf(target, found);
  const minimum = found.value.get('min-replicas-to-write');
  if (report.value.incarnation !== incarnation)
    return refused(
      'notActive',
      `The master at ${target.address} has restarted, and may lack data. See docs/guides/break-glass.md.`,
    );
  if (report.value.role !== 'master' || minimum === MIN_REPLICAS_OUT_OF_REACH)
    return refused(
      'notActive',
      `The server at ${target.address} is no longer the master: a leader has fenced it. Ask the other nodes.`,
    );
  const lifted = isApplied ? await session.ask(setCommand(timeFenceSettings(null))) : null;
  if (lifted?.ok === false) return refusalOf(target, lifted);
  return accepted({
    minimumSlaves: Number(minimum),
    goodSlaves: report.value.goodSlaves ?? report.value.connectedSlaves,
  });
}

/** Logs in as the visitor user, which takes no part in the ordering of terms, so that any leader can still fence the server. */
export function visit(
  settings: DriverSettings,
  target: ControlTarget,
): Promise<ActionStep<ControlConnection>> {
  const { version = OWN_ACCOUNTS, fileVersion = version } = target.accounts ?? {};
  return openSession(settingsFor(settings, target), {
    ...target,
    version,
    fileVersion,
    upstreams: [],
    term: term(0),
    path: 0,
    isRequested: false,
    isVisit: true,
    openConnection,
    isCurrent: () => true,
  });
}

/** The operator's passwords are compared with the server's hashes, because an address in a backup may be anybody's by now. */
async function testTakeover(ofNodes: Settings, target: ControlTarget): Promise<TakeoverTest> {
  const session = await visit(ofNodes, target);
  if (!session.ok)
    return { result: session.code === 'notPrepared' ? 'otherSecret' : 'untested', detail: session.detail };
  const [clients, users] = await Promise.all([
    session.value.ask(['CLIENT', 'LIST']),
    readUsers(session.value),
  ]).finally(session.value.close);
  if (!clients.ok) return { result: 'untested', detail: clients.detail };
  if (!users.ok) return { result: 'untested', detail: users.detail };
  const living = refuseLivingTier(String(clients.value), target.accounts?.tier?.id ?? '');
  if (living !== null) return { result: 'otherTier', detail: living.detail };
  const { owner, applicationPassword } = settingsFor(ofNodes, target);
  const refusing = users.value.find((user) => {
    const password =
      user.name === 'default' ? applicationPassword : user.name === owner?.username ? owner.password : null;
    return (
      password !== null && !user.rules.includes('nopass') && !user.rules.includes(passwordHashRule(password))
    );
  });
  return refusing === undefined
    ? { result: 'accepted', detail: '' }
    : { result: 'otherPassword', detail: `its user ${refusing.name} has another password` };
}

async function liftTimeFence(
  settings: Settings,
  ...order: Parameters<ServerPort['liftTimeFence']>
): Promise<Result<FenceFound>> {
  const [target] = order;
  const session = await visit(settings, target);
  return session.ok
    ? liftOn(session.value, ...order).finally(session.value.close)
    : refusalOf(target, session);
}

export const createServerRequests = (
  settings: Settings,
  ports: { readonly clock: ClockPort; readonly logger: DriverLogger },
): Omit<ServerPort, 'recordLater'> => ({
  sentinelsOf: (group, access) =>
    createSentinelClient(settingsFor(settings, { group, accounts: { access } }), ports),
  flawOfTls: (files) => {
    try {
      checkedContext(files);
      return null;
    } catch (error) {
      return messageOf(error);
    }
  },
  identify: (target) => identify(settings, ports.clock, target),
  testTakeover: (target) => testTakeover(settings, target),
  monitor: (...order) => monitor(settings, ...order),
  liftTimeFence: (...order) => liftTimeFence(settings, ...order),
});
