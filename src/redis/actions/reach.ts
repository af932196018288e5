/**
 * Preflight: can this server follow the others of its group? It is not enough that a pollux node reaches them. A
 * server has its own DNS, tries only the first address of a name, and has its own settings for TLS.
 *
 * Only `REPLICAOF` makes a server connect. So in a trial it follows each of the others for a moment, with a login
 * that does not exist. No data can flow, and the refused login in the other's `ACL LOG` proves that it reached that
 * very server.
 */
import { randomUUID } from 'node:crypto';
import { isHostName, splitAddress } from '../../core/primitives/address.ts';
import type { DeclaredServer, ServerInspection } from '../../core/promotion/control.ts';
import { resolver } from '../../net/outbound/resolver.ts';
import type { RedisCommand, RedisConnection } from '../connections.ts';
import { type ControlConnection, openOwner, ownerLogin } from '../control-connection.ts';
import { REDIS_LIMITS } from '../limits.ts';
import { setCommand } from '../managed-settings.ts';
import { type ActionStep, stopFrom, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import { type ActionContext, pause } from './context.ts';

type Finding = ServerInspection['problems'][number];

/**
 * The duration and polling interval of a trial. After `REPLICAOF`, Redis connects at once, and retries every
 * second.
 */
const TRIAL = { withinMs: 2_500, intervalMs: 10 } as const;
/** Redis blocks while it waits for DNS. The command that ends the trial has to outlast that. */
const TRIAL_ANSWER_TIMEOUT_MS = 120_000;
const READ_REFUSED_LOGINS: RedisCommand = ['ACL', 'LOG', '32'];

function tlsProblem(
  usesTls: boolean,
  settings: ReadonlyMap<string, string>,
  others: readonly DeclaredServer[],
): Finding | null {
  // Only a client address is known to use TLS or not. For a separate replication address, only a trial shows
  // it.
  const known = others.find(({ client, replication }) => client === replication);
  if (known === undefined || usesTls === (settings.get('tls-replication') === 'yes')) return null;
  const message = usesTls
    ? `It would replicate without TLS, and ${known.replication} speaks only TLS. Set tls-replication yes`
    : `It would replicate with TLS, and ${known.replication} speaks none. Declare the TLS ports, or set tls-replication no`;
  return { code: 'tlsReplication', message };
}

function nameWarning({ replication }: DeclaredServer): Finding {
  const { host } = splitAddress(replication);
  const addresses = resolver.knownAddresses(host);
  const several =
    addresses.length > 1 ? ` They try only one of its addresses (${addresses.slice(0, 4).join(', ')}).` : '';
  return {
    code: 'followedByName',
    message: `Its slaves resolve ${host} themselves at first, and are blocked while DNS does not answer.${several} pollux then gives them the IP address, if nodes and servers agree about it. Check that later with: pollux what-if dns`,
  };
}

/** False if `isSo` has not become true within the time of a trial. */
async function comesTrue({ timers }: ActionContext, isSo: () => Promise<boolean>): Promise<boolean> {
  let isLate = false;
  const stopTimer = timers.after(TRIAL.withinMs, () => {
    isLate = true;
  });
  try {
    while (!(await isSo())) {
      if (isLate) return false;
      await pause(timers, TRIAL.intervalMs);
    }
    return true;
  } finally {
    stopTimer();
  }
}

/** `unknown` means that this node cannot read the other server's ACL LOG, or that REPLICAOF was refused. */
async function tryToFollow(
  context: ActionContext,
  own: RedisConnection,
  other: DeclaredServer,
): Promise<'reached' | 'missed' | 'unknown'> {
  const opened = await openOwner(context.settings, { ...context.target, address: other.client });
  if (!opened.ok) return 'unknown';
  const witness = opened.value;
  try {
    const [log, kept] = await Promise.all([
      witness.ask(READ_REFUSED_LOGINS),
      readSettings(witness, ['acllog-max-len']),
    ]);
    if (!log.ok || !kept.ok || kept.value.get('acllog-max-len') === '0') return 'unknown';
    const user = `pollux-trial-${randomUUID()}`;
    // With its real login the server might resync from the other one. So wait until the fake login is set.
    const login = await own.call(
      setCommand([
        ['masteruser', user],
        ['masterauth', user],
      ]),
      TRIAL_ANSWER_TIMEOUT_MS,
    );
    if (!login.ok) return 'unknown';
    const { host, port } = splitAddress(other.replication);
    let isRefused = false;
    void own.call(['REPLICAOF', host, port], TRIAL_ANSWER_TIMEOUT_MS).then(({ ok }) => {
      isRefused = !ok;
    });
    const hasEnded = await comesTrue(
      context,
      async () => isRefused || JSON.stringify(await witness.ask(READ_REFUSED_LOGINS)).includes(user),
    );
    if (isRefused || !witness.isOpen()) return 'unknown';
    return hasEnded ? 'reached' : 'missed';
  } finally {
    witness.close();
  }
}

const cannotReach = ({ replica, replication }: DeclaredServer, usesTls: boolean): Finding => ({
  code: 'cannotReachServer',
  message: `It does not reach ${replica} at ${replication}, so it could not follow it. Its log has the reason. On its host, check ${isHostName(replication) ? 'the first address of that name, ' : ''}${usesTls ? 'tls-replication, the certificates, ' : ''}the route and the firewall`,
});

const withFindings = (
  inspection: ServerInspection,
  problems: readonly Finding[],
  warnings: readonly Finding[],
): ServerInspection => ({
  ...inspection,
  problems: [...inspection.problems, ...problems],
  ...(warnings.length > 0 && { warnings: [...(inspection.warnings ?? []), ...warnings] }),
});

const notTried = (others: readonly DeclaredServer[]): readonly Finding[] =>
  others.map(({ replica, replication }) => ({
    code: 'reachNotProven',
    message: `pollux cannot try whether it reaches ${replica} at ${replication}. Check that on its host.`,
  }));

/**
 * The trial has its own connection, so that neither a short timeout nor a newer term can prevent the commands
 * that restore the server's upstream and login.
 */
async function runTrial(
  context: ActionContext,
  session: ControlConnection,
  inspection: ServerInspection,
  others: readonly DeclaredServer[],
): Promise<ActionStep<ServerInspection>> {
  const { settings, target } = context;
  const found = await readSettings(session, ['replicaof', 'masteruser', 'masterauth']);
  if (!found.ok) return found;
  const opened = await target.openConnection({
    address: target.address,
    credentials: ownerLogin(settings, target.isRequested),
    tls: settings.tls,
    timeoutMs: REDIS_LIMITS.controlConnectTimeoutMs,
  });
  if (!opened.ok) return stopFrom(opened);
  const own = opened.value;
  let result = inspection;
  let hasMissed = false;
  for (const other of others) {
    const outcome = await tryToFollow(context, own, other);
    hasMissed = outcome === 'missed';
    const problems = hasMissed ? [cannotReach(other, settings.tls !== null)] : [];
    result = withFindings(result, problems, outcome === 'unknown' ? notTried([other]) : []);
    if (hasMissed) break;
  }
  const goBack = [
    ['REPLICAOF', ...(found.value.get('replicaof') || 'NO ONE').split(' ')],
    setCommand([...found.value].filter(([name]) => name !== 'replicaof')),
  ];
  const answers = Promise.all(goBack.map((command) => own.call(command, TRIAL_ANSWER_TIMEOUT_MS))).finally(
    own.close,
  );
  // A server that is blocked on DNS would answer after the leader's timeout, so bound the wait.
  const back = await (hasMissed ? Promise.race([answers, pause(context.timers, TRIAL.withinMs)]) : answers);
  for (const answer of back ?? []) if (!answer.ok) return stopFrom(answer);
  // Wait until the link is up again, so that the trials take only one slave from a master at a time.
  if (inspection.report.follows?.linkUp === true)
    await comesTrue(context, async () => {
      const report = await session.report();
      return !report.ok || report.value.follows?.linkUp === true;
    });
  return taken(result);
}

/**
 * True if a trial is harmless. It would make a master in use refuse writes, and would restart a full resync.
 */
const bearsTrial = ({ report, keys, prepared }: ServerInspection): boolean =>
  !prepared &&
  report.connectedSlaves === 0 &&
  (report.follows === null ? keys === 0n : !report.follows.syncing);

/**
 * Adds the problems that would keep this server from following the others. Without `mayTry` it only reads.
 */
export async function withReach(
  context: ActionContext,
  session: ControlConnection,
  inspection: ServerInspection,
  { servers, mayTry }: { readonly servers: readonly DeclaredServer[]; readonly mayTry: boolean },
): Promise<ActionStep<ServerInspection>> {
  const others = servers.filter(({ replica }) => replica !== context.replica);
  const isUnfit = inspection.problems.some(({ code }) => code !== 'watchedBySentinel');
  if (others.length === 0 || isUnfit) return taken(inspection);
  const settings = await readSettings(session, ['tls-replication']);
  if (!settings.ok) return settings;
  const usesTls = context.settings.tls !== null;
  // In a group that was moved to other ports, a member gets its `tls-replication` when it is next attached.
  const isSetByPollux = inspection.prepared && context.target.access?.replicatesByTls !== undefined;
  const problem = isSetByPollux ? null : tlsProblem(usesTls, settings.value, others);
  const named = servers.filter(
    ({ replica, replication }) => replica === context.replica && isHostName(replication),
  );
  const read = withFindings(inspection, problem === null ? [] : [problem], named.map(nameWarning));
  const { follows } = inspection.report;
  const doubtful = others.filter(
    ({ client, replication }) =>
      (usesTls || isHostName(replication) || replication !== client) &&
      !(follows?.linkUp === true && follows.address === replication),
  );
  if (problem !== null || doubtful.length === 0) return taken(read);
  if (!bearsTrial(inspection)) return taken(withFindings(read, [], notTried(doubtful)));
  if (mayTry) return runTrial(context, session, read, doubtful);
  const trial = `follow ${doubtful.map(({ replica }) => replica).join(', ')} for a moment, without taking data, to prove that it can connect`;
  return taken({ ...read, changes: [trial, ...read.changes] });
}
