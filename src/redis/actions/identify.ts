/**
 * Reads who answers at an address, for `core/promotion/identity.ts` to judge. Preflight and the periodic check ask a part of
 * it: whether the address leads to one server, and whether another tier lives there. Nothing here disturbs a session.
 */
import { LIMITS } from '../../core/primitives/limits.ts';
import type { ServerIdentity } from '../../core/promotion/identity.ts';
import type { Finding, ControlOutcome } from '../../core/promotion/control.ts';
import { KEEPER_USER, sessionOrderOf } from '../access-rules.ts';
import { DATA_MARK_LIBRARY, readDataMark } from '../data-mark.ts';
import { countKeys, type InfoFields, integerField, REPORT_SECTIONS } from '../info-report.ts';
import { MIN_REPLICAS_OUT_OF_REACH } from '../limits.ts';
import { failed, type Step, type Stop, stop, taken } from '../outcome.ts';
import { openKeeper, openUnprepared, reportFrom, type ControlConnection } from '../control-connection.ts';
import { otherTierMarks, refuseLivingTier, tierMark, tierOfMark } from '../tier-mark.ts';
import type { ActionContext } from './context.ts';

/** New connections whose run ids are compared. Two expose a round robin; more also expose most random choices. */
const SAMPLES = { preflight: 8, identify: 3, check: 2 } as const;
/** Writes of this first time are given up with a server that started empty. */
const JUST_STARTED_SECONDS = 10n;

const ONE_SERVER_ADVICE =
  'give each server an address of its own, without a load balancer or a round-robin name';

/** The run ids that new connections meet. Servers that do not know the keeper count as one further process. */
async function sampleProcesses(
  count: number,
  open: (addressIndex: number) => Promise<Step<ControlConnection>>,
): Promise<string[]> {
  const sample = async (_: unknown, addressIndex: number): Promise<string[]> => {
    const session = await open(addressIndex);
    if (!session.ok) return session.code === 'notPrepared' ? [session.code] : [];
    const fields = await session.value.info(['server']).finally(() => session.value.close());
    return fields.ok ? [fields.value.get('run_id') ?? ''] : [];
  };
  return (await Promise.all(Array.from({ length: count }, sample))).flat();
}

/** No field tells how many keys a server has replayed from an AOF, so such a server never counts. */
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

/** Refused attempts are counted apart from `calls`. */
const wasSteered = (fields: InfoFields): boolean =>
  ['cmdstat_replicaof', 'cmdstat_slaveof'].some((name) => /^calls=[1-9]/.test(fields.get(name) ?? ''));

const asCount = (value: bigint | null): number =>
  Math.min(Math.max(0, Number(value)), Number.MAX_SAFE_INTEGER);

type Visit = {
  readonly session: ControlConnection;
  readonly knowsKeeper: boolean;
  readonly lastConfigFile: string | null;
};

/** `INFO` comes first: a server that has finished loading by then can show the mark in its data. */
async function readIdentity(
  { settings, target }: ActionContext,
  { session, knowsKeeper, lastConfigFile }: Visit,
): Promise<Step<ServerIdentity>> {
  const tierId = target.tier?.id ?? '';
  const processes = await sampleProcesses(SAMPLES.identify, (addressIndex) =>
    openUnprepared(settings, { ...target, addressIndex }),
  );
  const [fields, users, fence, mark] = await Promise.all([
    session.info([...REPORT_SECTIONS, 'commandstats']),
    session.askForStrings(['ACL', 'USERS']),
    session.askForStrings(['CONFIG', 'GET', 'min-replicas-to-write']),
    readDataMark(session),
  ]);
  if (!fields.ok) return fields;
  if (!mark.ok && mark.reason !== 'refused') return mark;
  const report = reportFrom(fields.value);
  if (!report.ok) return report;
  const names = users.ok ? users.value : [];
  const [otherMark] = otherTierMarks(names, tierId);
  const hasSteered = names.some((name) => sessionOrderOf(name) !== null);
  const unknownKeeper = users.ok && !names.includes(KEEPER_USER) ? 'none' : 'other';
  return taken({
    report: report.value,
    keys: asCount(countKeys(fields.value)),
    unsavedChanges: asCount(integerField(fields.value, 'rdb_changes_since_last_save')),
    keeper: knowsKeeper ? 'own' : unknownKeeper,
    otherTier: otherMark === undefined ? null : { id: tierOfMark(otherMark), hasSteered },
    dataOf: mark.ok && mark.value?.tierId === tierId ? mark.value.group : null,
    isFenced: fence.ok && fence.value[1] === MIN_REPLICAS_OUT_OF_REACH,
    wasSteered: wasSteered(fields.value),
    hasJustStartedEmpty: hasJustStartedEmpty(fields.value, lastConfigFile),
    isOneOfSeveral: processes.some((process) => process !== report.value.incarnation),
  });
}

/** `lastConfigFile` is the path that the replica's last process named to this node's probe. */
export async function identify(context: ActionContext, lastConfigFile: string | null): Promise<ControlOutcome> {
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

/** Adds to the outcome of an inspection what speaks against the address, and the marks that the server would get. */
export async function vetAddress(context: ActionContext, outcome: ControlOutcome): Promise<ControlOutcome> {
  const { settings, target } = context;
  if (target.tier === undefined || outcome.kind !== 'inspected') return outcome;
  const { inspection } = outcome;
  const [livingTier, processes] = await Promise.all([
    findLivingTier(context, target.tier.id),
    sampleProcesses(SAMPLES.preflight, (addressIndex) =>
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

const SEVERAL_SERVERS: Finding = {
  what: 'its address',
  expected: 'one server',
  found: 'answered by several servers',
  mended: false,
  advice: ONE_SERVER_ADVICE,
};

/** Probes and sessions keep their connections. Only a new one shows where the address leads clients now. */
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
  // A keeper that this check has repaired refused the samples, too.
  if (outcome.kind !== 'checked' || outcome.check.findings.some(({ mended }) => mended)) return outcome;
  // The session still answers afterwards, so another run id does not come from a restart.
  const report = await session.value.report();
  if (!report.ok || processes.every((process) => process === report.value.incarnation)) return outcome;
  const findings = [SEVERAL_SERVERS, ...outcome.check.findings].slice(0, LIMITS.findingsPerCheck);
  return { ...outcome, check: { ...outcome.check, findings } };
}
