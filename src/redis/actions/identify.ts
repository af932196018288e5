/**
 * Collects facts about the server that answers at an address; `core/promotion/identity.ts` judges them. Preflight
 * and the periodic check use a subset: whether the address leads to exactly one server, and whether another running
 * pollux installation (tier) manages it. Nothing here ends a control connection.
 */
import { LIMITS } from '../../core/primitives/limits.ts';
import type { ControlOutcome, SettingDeviation } from '../../core/promotion/control.ts';
import type { ServerIdentity } from '../../core/promotion/identity.ts';
import type { TierRank } from '../../core/state/tier/succession-state.ts';
import { KEEPER_USER, sessionOrderOf } from '../access-rules.ts';
import { type ControlConnection, openKeeper, openUnprepared, reportFrom } from '../control-connection.ts';
import { DATA_MARK_LIBRARY, readDataMark } from '../data-mark.ts';
import { countKeys, type InfoFields, integerField, REPORT_SECTIONS } from '../info-report.ts';
import { MIN_REPLICAS_OUT_OF_REACH } from '../limits.ts';
import { type ActionStep, failed, type Stop, stop, taken } from '../outcome.ts';
import {
  boundMark,
  isInherited,
  otherTierMarks,
  provenRanks,
  recentProbes,
  refuseLivingTier,
  tierMark,
  tierOfMark,
} from '../tier-mark.ts';
import type { ActionContext } from './context.ts';

/**
 * How many new connections are opened to one address, to compare the run ids behind it. Two expose a round robin;
 * more also expose most random choices.
 */
const SAMPLES = { preflight: 8, identify: 3, check: 2 } as const;
/**
 * A server that started empty counts as empty for this long. Writes that it accepted meanwhile are discarded.
 */
const JUST_STARTED_SECONDS = 10n;

const ONE_SERVER_ADVICE =
  'give each server an address of its own, without a load balancer or a round-robin name';

/**
 * The run ids that `count` new connections to the address reach. All servers that reject the login of
 * `pollux-keeper` count as one further process.
 */
async function sampleProcesses(
  count: number,
  open: (addressIndex: number) => Promise<ActionStep<ControlConnection>>,
): Promise<string[]> {
  const sample = async (_: unknown, addressIndex: number): Promise<string[]> => {
    const session = await open(addressIndex);
    if (!session.ok) return session.code === 'notPrepared' ? [session.code] : [];
    const fields = await session.value.info(['server']).finally(() => session.value.close());
    return fields.ok ? [fields.value.get('run_id') ?? ''] : [];
  };
  return (await Promise.all(Array.from({ length: count }, sample))).flat();
}

/**
 * True if the server has just started without data, from the same configuration file as before. Always false with
 * an AOF, because no field of INFO gives the number of keys loaded from it.
 */
function hasJustStartedEmpty(fields: InfoFields, lastConfigFile: string | null): boolean {
  const uptimeSeconds = integerField(fields, 'uptime_in_seconds');
  return (
    fields.get('config_file') === lastConfigFile &&
    uptimeSeconds !== null &&
    uptimeSeconds <= JUST_STARTED_SECONDS &&
    fields.get('rdb_last_load_keys_loaded') === '0' &&
    fields.get('aof_enabled') === '0'
  );
}

/** True if the process has run REPLICAOF. Redis does not count refused attempts in `calls`. */
const wasSteered = (fields: InfoFields): boolean =>
  ['cmdstat_replicaof', 'cmdstat_slaveof'].some((name) => /^calls=[1-9]/.test(fields.get(name) ?? ''));

const asCount = (value: bigint | null): number =>
  Math.min(Math.max(0, Number(value)), Number.MAX_SAFE_INTEGER);

/** How lately a node of the tier with this rank has probed the server. Empty if the server lists no such probe. */
async function readNewestProbe(
  session: ControlConnection,
  { id }: TierRank,
): Promise<{ readonly probedWithinMs?: number }> {
  const clients = await session.ask(['CLIENT', 'LIST']);
  const probes = clients.ok ? recentProbes(String(clients.value)) : [];
  const ages = probes.filter(({ name }) => name === tierMark(id)).map(({ withinMs }) => withinMs);
  return ages.length === 0 ? {} : { probedWithinMs: Math.min(...ages) };
}

type Visit = {
  readonly session: ControlConnection;
  readonly knowsKeeper: boolean;
  readonly lastConfigFile: string | null;
};

/**
 * Reads the facts that identify a server. `INFO` is sent first: if it shows that loading has finished, then the
 * function library that names the data's group (`data-mark.ts`) is loaded too, and is read reliably.
 */
async function readIdentity(
  { settings, target }: ActionContext,
  { session, knowsKeeper, lastConfigFile }: Visit,
): Promise<ActionStep<ServerIdentity>> {
  const tierId = target.tier?.id ?? '';
  const processes = await sampleProcesses(SAMPLES.identify, (addressIndex) =>
    openUnprepared(settings, { ...target, addressIndex }),
  );
  const [fields, users, fence, mark] = await Promise.all([
    session.info([...REPORT_SECTIONS, 'commandstats']),
    session.listUsers(),
    session.askForStrings(['CONFIG', 'GET', 'min-replicas-to-write']),
    readDataMark(session),
  ]);
  if (!fields.ok) return fields;
  if (!mark.ok && mark.reason !== 'refused') return mark;
  const report = reportFrom(fields.value);
  if (!report.ok) return report;
  const names = users.ok ? users.value : [];
  const inherits =
    target.tier !== undefined && isInherited(settings.steeringSecret, target, target.tier, names);
  const otherMarks = inherits ? [] : otherTierMarks(names, tierId);
  const [otherMark] = otherMarks;
  const [rank] = provenRanks(settings.steeringSecret, target, otherMarks);
  const isBound = rank !== undefined && otherMarks.includes(boundMark(settings.steeringSecret, target, rank));
  const probed = isBound ? await readNewestProbe(session, rank) : {};
  const hasSteered = names.some((name) => sessionOrderOf(name) !== null);
  const unknownKeeper = users.ok && !names.includes(KEEPER_USER) ? 'none' : 'other';
  return taken({
    report: report.value,
    keys: asCount(countKeys(fields.value)),
    unsavedChanges: asCount(integerField(fields.value, 'rdb_changes_since_last_save')),
    keeper: knowsKeeper ? 'own' : unknownKeeper,
    otherTier:
      otherMark === undefined
        ? null
        : { id: tierOfMark(otherMark), hasSteered, ...(rank && { rank }), ...probed },
    dataOf: mark.ok && mark.value?.tierId === tierId ? mark.value.group : null,
    isFenced: fence.ok && fence.value[1] === MIN_REPLICAS_OUT_OF_REACH,
    wasSteered: wasSteered(fields.value) || (inherits && hasSteered),
    hasJustStartedEmpty: hasJustStartedEmpty(fields.value, lastConfigFile),
    isOneOfSeveral: processes.some((process) => process !== report.value.incarnation),
  });
}

/**
 * Finds out which server answers at the address. `lastConfigFile` is the `config_file` that this node's probe last
 * saw for the replica.
 */
export async function identify(
  context: ActionContext,
  lastConfigFile: string | null,
): Promise<ControlOutcome> {
  const visitor = await context.session();
  const isUnprepared = !visitor.ok && visitor.code === 'notPrepared';
  const opened = isUnprepared ? await openUnprepared(context.settings, context.target) : visitor;
  if (!opened.ok) return failed(opened);
  const session = opened.value;
  const identity = await readIdentity(context, { session, knowsKeeper: visitor.ok, lastConfigFile });
  if (isUnprepared) session.close();
  return identity.ok ? { kind: 'identified', identity: identity.value } : failed(identity);
}

async function findLivingTier(context: ActionContext, tierId: string): Promise<Stop | null> {
  const owner = await openUnprepared(context.settings, context.target);
  let clients = owner.ok
    ? await owner.value.ask(['CLIENT', 'LIST']).finally(() => owner.value.close())
    : owner;
  if (!clients.ok && clients.reason === 'refused') {
    const visitor = await context.session();
    clients = visitor.ok ? await visitor.value.ask(['CLIENT', 'LIST']) : visitor;
  }
  return clients.ok ? refuseLivingTier(String(clients.value), tierId) : null;
}

/**
 * Adds to an inspection the problems with the address, and the two ownership markers (a disabled user and a
 * function library) that adoption would put on the server. `isRepeat`: an earlier round of this preflight has found no such
 * problem, so its nine connections are not opened again.
 */
export async function vetAddress(
  context: ActionContext,
  outcome: ControlOutcome,
  isRepeat: boolean,
): Promise<ControlOutcome> {
  const { settings, target } = context;
  if (target.tier === undefined || outcome.kind !== 'inspected') return outcome;
  const { inspection } = outcome;
  const [livingTier, processes] = await Promise.all([
    isRepeat ? null : findLivingTier(context, target.tier.id),
    sampleProcesses(isRepeat ? 0 : SAMPLES.preflight, (addressIndex) =>
      openUnprepared(settings, { ...target, addressIndex }),
    ),
  ]);
  const severalServers = processes.some((process) => process !== inspection.report.incarnation)
    ? stop('refused', 'severalServers', `several servers answer at ${target.address}; ${ONE_SERVER_ADVICE}`)
    : null;
  const found = [livingTier, severalServers].flatMap((one) =>
    one === null ? [] : [{ code: one.code, message: one.detail }],
  );
  const marks = [
    `create user ${tierMark(target.tier.id)}: disabled, it names this tier`,
    `load the function library ${DATA_MARK_LIBRARY}: it names the group in its data, and adds no key`,
  ];
  const changes = inspection.prepared ? inspection.changes : [...inspection.changes, ...marks];
  return { ...outcome, inspection: { ...inspection, problems: [...found, ...inspection.problems], changes } };
}

const SEVERAL_SERVERS: SettingDeviation = {
  what: 'its address',
  expected: 'one server',
  found: 'answered by several servers',
  mended: false,
  advice: ONE_SERVER_ADVICE,
};

/**
 * Runs the check, and verifies that the address still leads to one server. Probes and control keep their
 * connections, so only a new connection shows where clients would arrive now.
 */
export async function checkWithAddress(
  context: ActionContext,
  check: () => Promise<ControlOutcome>,
): Promise<ControlOutcome> {
  const { settings, target } = context;
  if (target.tier === undefined) return check();
  const session = await context.session();
  if (!session.ok) return failed(session);
  const [outcome, processes] = await Promise.all([
    check(),
    sampleProcesses(SAMPLES.check, (addressIndex) => openKeeper(settings, { ...target, addressIndex })),
  ]);
  // If the check had to repair `pollux-keeper`, the sampling connections could not log in, so their result proves
  // nothing.
  if (outcome.kind !== 'checked' || outcome.check.findings.some(({ mended }) => mended)) return outcome;
  // If the control connection still answers, the server has not restarted, so another run id means another
  // server.
  const report = await session.value.report();
  if (!report.ok || processes.every((process) => process === report.value.incarnation)) return outcome;
  const findings = [SEVERAL_SERVERS, ...outcome.check.findings].slice(0, LIMITS.findingsPerCheck);
  return { ...outcome, check: { ...outcome.check, findings } };
}
