/**
 * `pollux group align`: copies the master's settings to the slaves of a running group. If the operator gives new
 * values, they are set on all servers first. The request changes the servers' memory. Once its command is committed,
 * the periodic checks rewrite their files (`drift.ts`).
 */
import type { Context } from '../../../leader/context.ts';
import type { Requester } from '../../../leader/effects.ts';
import type { AlignmentPlan, ClientReply, ClientRequest } from '../../../leader/requests.ts';
import { must } from '../../../primitives/assert.ts';
import type { Incarnation, ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { accepted, type Result, refused } from '../../../primitives/refusal.ts';
import type { ControlOutcome } from '../../../promotion/control.ts';
import { carryFor, differencesOf, isCarried } from '../../../promotion/server-differences.ts';
import type { Carry, ServerProfile } from '../../../promotion/server-profile.ts';
import {
  COMPARED_SETTINGS,
  evictionReach,
  limitBytes,
  memoryLimitIn,
  memoryShortfall,
  settingsText,
  type Treatment,
  treatmentOf,
  valueText,
} from '../../../promotion/server-settings.ts';
import { refuseUnknownReplica, refuseWatchOnly } from '../../../state/groups/group-changes.ts';
import type { SettingValues } from '../../../state/groups/server-notes-state.ts';
import { findGroup, findReplica } from '../../../state/queries.ts';
import type { BrokerGroup } from '../../../state/state.ts';
import { checkAgain } from './drift.ts';

type AlignGroup = Extract<ClientRequest, { type: 'alignGroup' }>;

/** The data that all steps of one align request need. */
type Alignment = {
  readonly context: Context;
  readonly requester: Requester;
  readonly request: AlignGroup;
  readonly group: BrokerGroup;
  readonly master: ReplicaId;
  readonly processes: ReadonlyMap<ReplicaId, Incarnation>;
  readonly currentInstant: () => Instant;
};

/** The servers' answers. Every server that was asked is in exactly one of the two maps. */
type Answers = {
  readonly profiles: Map<ReplicaId, ServerProfile>;
  readonly failures: Map<ReplicaId, string>;
};

const IN_ITS_FILE = "change it in each server's file, and restart one server at a time";
const NOT_SETTABLE: Partial<Record<Treatment, string>> = {
  managed: 'pollux sets it itself',
  access: 'it belongs to users and passwords, which docs/guides/change-servers.md#users-and-passwords covers',
  alias: 'it is a second name; use the one that docs/reference/redis-servers.md lists',
  cluster: 'it has no effect outside of cluster mode',
  host: `it belongs to one host; ${IN_ITS_FILE}`,
};

function whyNotSettable(name: string, only: ReplicaId | null): string | null {
  const treatment = treatmentOf(name);
  if (treatment === null)
    return 'pollux does not know it; docs/reference/redis-servers.md lists all settings';
  if (COMPARED_SETTINGS.some(({ names, needsRestart }) => needsRestart && names.includes(name)))
    return `a server reads it only when it starts; ${IN_ITS_FILE}`;
  if (treatment === 'obeyed' && only === null) return 'each server has its own value; name one with --server';
  if (treatment === 'compared' && only !== null) return 'all servers need the same value; leave --server out';
  return NOT_SETTABLE[treatment] ?? null;
}

function checkRequest(context: Context, { group: key, set, replica }: AlignGroup): Result<BrokerGroup> {
  const group = findGroup(context.state(), key);
  if (group === null)
    return refused('unknownGroup', `No broker group ${key} is declared.`, { field: 'group' });
  if (group.watchOnly) return refuseWatchOnly(group);
  if (group.kind !== 'redis')
    return refused('invalidRequest', `${key} has no Redis servers.`, { field: 'group' });
  if (replica !== null && findReplica(group, replica) === null)
    return refuseUnknownReplica(group, replica, 'replica');
  for (const name of Object.keys(set)) {
    const why = whyNotSettable(name, replica);
    if (why !== null)
      return refused('invalidRequest', `${name} cannot be set like this: ${why}.`, { field: 'set' });
  }
  if (group.phase.kind === 'active' && (context.runs.get(key)?.move ?? null) === null) return accepted(group);
  return refused('busy', `The master of ${key} is being moved; align it when that is over.`);
}

/**
 * The run id of each server that answers and that pollux has admitted or fenced. Any other process is left out, as it
 * may be an unknown server at a member's address.
 */
function knownProcesses(context: Context, group: BrokerGroup, now: Instant): Alignment['processes'] {
  const processes = new Map<ReplicaId, Incarnation>();
  for (const { id, incarnation } of group.replicas) {
    const seen = context.freshReport(group, id, now)?.incarnation;
    const fenced = context.runs.get(group.key)?.fenced.get(id);
    if (seen !== undefined && (seen === incarnation || seen === fenced)) processes.set(id, seen);
  }
  return processes;
}

/** Sends the `align` action to the servers in `orders`, in parallel. A null entry only reads that server's settings. */
function ask(
  { context, group, request, processes, currentInstant }: Alignment,
  orders: ReadonlyMap<ReplicaId, Carry | null>,
  finish: (answers: Answers) => void,
): void {
  const answers: Answers = { profiles: new Map(), failures: new Map() };
  const note = (id: ReplicaId, outcome: ControlOutcome | string): void => {
    if (typeof outcome === 'string') answers.failures.set(id, outcome);
    else if (outcome.kind === 'profiled') answers.profiles.set(id, outcome.profile);
    else answers.failures.set(id, outcome.kind === 'failed' ? outcome.detail : outcome.kind);
    if (answers.profiles.size + answers.failures.size === orders.size) finish(answers);
  };
  if (orders.size === 0) finish(answers);
  const now = currentInstant();
  const isUndisturbed = context.leads(now) && findGroup(context.state(), group.key)?.phase === group.phase;
  for (const [id, carry] of orders) {
    const incarnation = processes.get(id);
    const { endpoints } = must(findReplica(group, id), 'only replicas of the group are asked');
    if (incarnation === undefined) {
      note(id, 'it does not answer, or was not fenced since its restart');
      continue;
    }
    const where = { ref: { group: group.key, replica: id }, address: endpoints.client, broker: group.kind };
    const action = {
      kind: 'align',
      expectedIncarnation: incarnation,
      carry,
      names: Object.keys(request.set),
    } as const;
    const at = {
      term: context.leadership.term,
      nowMs: now.monotonicMs,
      via: context.viaFor(group, id, now),
      phaseKey: 'align',
    };
    const effect = isUndisturbed
      ? context.dispatcher.issue(where, action, at, (outcome) => note(id, outcome))
      : null;
    if (effect === null)
      note(id, 'pollux is reconfiguring it at this moment, or leadership has moved; try again');
    else context.emit(effect);
  }
}

const reply = ({ context, requester }: Pick<Alignment, 'context' | 'requester'>, answer: ClientReply): void =>
  context.emit({ kind: 'reply', requester, reply: answer });

const targetsOf = ({ group, request }: Alignment): ReplicaId[] =>
  request.replica === null ? group.replicas.map(({ id }) => id) : [request.replica];

/** The requested values that this server's release knows. */
const knownTo = ({ settings }: ServerProfile, set: SettingValues): SettingValues =>
  Object.fromEntries(Object.entries(set).filter(([name]) => name in settings));

const withValues = (profile: ServerProfile, set: SettingValues): ServerProfile => ({
  ...profile,
  settings: { ...profile.settings, ...knownTo(profile, set) },
});

function planOf(alignment: Alignment, model: ServerProfile, { profiles, failures }: Answers): AlignmentPlan {
  const { set } = alignment.request;
  const servers = targetsOf(alignment).map((replica) => {
    const profile = profiles.get(replica);
    if (profile === undefined)
      return { replica, changes: [], left: [], error: failures.get(replica) ?? null };
    const differences = differencesOf(withValues(model, set), withValues(profile, set));
    const changes = [
      ...Object.entries(knownTo(profile, set)).map(
        ([name, value]) => `set ${name} ${valueText(value)} (is ${valueText(profile.settings[name] ?? '')})`,
      ),
      ...differences.filter(isCarried).map(({ message }) => `align: ${message}`),
    ];
    const left = [
      ...Object.keys(set).flatMap((name) => (name in profile.settings ? [] : [`its version has no ${name}`])),
      ...differences.flatMap(({ message, remedy }) => (remedy === null ? [] : [`${message}; ${remedy}`])),
    ];
    return { replica, changes, left, settings: profile.settings, error: null };
  });
  return { master: alignment.master, servers };
}

/** Refuses a memory limit below the master's data size, because one mistyped unit could evict all its keys. */
function checkDataFits({ request: { set, unsafe }, master }: Alignment, model: ServerProfile): Result<null> {
  const limit = memoryLimitIn(withValues(model, set).settings);
  const isTighter = Object.keys(memoryShortfall(memoryLimitIn(model.settings), limit)).length > 0;
  if (unsafe || !isTighter || model.dataBytes < limitBytes(limit)) return accepted(null);
  const effect = evictionReach(limit) > 0 ? 'evict acknowledged keys' : 'refuse writes';
  const why = `${master} holds ${model.dataBytes} bytes. With ${settingsText(limit)} it would ${effect} at once.`;
  return refused('preflightFailed', `${why} Nothing was changed; --unsafe accepts that.`, { field: 'set' });
}

export function alignGroup(
  context: Context,
  requester: Requester,
  request: AlignGroup,
  currentInstant: () => Instant,
): void {
  const checked = checkRequest(context, request);
  if (!checked.ok) {
    reply({ context, requester }, checked);
    return;
  }
  const group = checked.value;
  const master = must(group.master, 'an active group has a master');
  const processes = knownProcesses(context, group, currentInstant());
  if ([...processes.keys()].some((replica) => context.dispatcher.isBusy({ group: group.key, replica }))) {
    reply(
      { context, requester },
      refused(
        'busy',
        `A server of ${group.key} is being reconfigured by pollux; nothing was changed. Try again.`,
      ),
    );
    return;
  }
  const alignment = { context, requester, request, group, master, processes, currentInstant };
  ask(alignment, new Map([master, ...targetsOf(alignment)].map((id) => [id, null])), (read) => {
    const model = read.profiles.get(master);
    // The first server to be changed validates the values, so it must be reachable.
    const absent = [master, request.replica ?? master].find((id) => read.failures.has(id));
    if (model === undefined || absent !== undefined) {
      const why = `${absent} cannot be read: ${read.failures.get(absent ?? master)}. Nothing was changed.`;
      reply(alignment, refused('brokerUnreachable', why));
      return;
    }
    const fits = checkDataFits(alignment, model);
    if (!fits.ok) reply(alignment, fits);
    else if (request.planOnly)
      reply(alignment, accepted({ kind: 'alignmentPlan', plan: planOf(alignment, model, read) }));
    else change(alignment, read.profiles);
  });
}

/** Applies the requested values, to one server first. If that server refuses a value, no other server is changed. */
function change(alignment: Alignment, before: ReadonlyMap<ReplicaId, ServerProfile>): void {
  const { request, master } = alignment;
  const first = request.replica ?? master;
  ask(alignment, new Map([[first, { settings: request.set }]]), (tried) => {
    const failure = tried.failures.get(first);
    if (failure !== undefined) {
      reply(
        alignment,
        refused(
          'brokerRefused',
          `${first} did not confirm the change: ${failure}. No other server was asked.`,
        ),
      );
      return;
    }
    const profiles = new Map([...before, ...tried.profiles]);
    const model = must(profiles.get(master), 'the master was read');
    // Pass on the values as the server reports them. They are complete even if the request named only a part, such as
    // one class of buffer limits.
    const taken = Object.entries(profiles.get(first)?.settings ?? {}).filter(([name]) => name in request.set);
    const set = Object.fromEntries(taken);
    const orders = new Map<ReplicaId, Carry>();
    for (const [id, profile] of profiles) {
      const carry = carryFor(model, profile);
      if (id !== master)
        orders.set(id, { ...carry, settings: { ...carry.settings, ...knownTo(profile, set) } });
    }
    const carried = [...orders.values()].flatMap(({ settings }) => Object.entries(settings));
    const settings = { ...Object.fromEntries(carried), ...set };
    ask(alignment, orders, (answers) => commit(alignment, model, settings, answers));
  });
}

function commit(
  alignment: Alignment,
  model: ServerProfile,
  settings: SettingValues,
  { profiles, failures }: Answers,
): void {
  const { context, requester, request, group, master } = alignment;
  const now = alignment.currentInstant();
  if (!context.leads(now)) {
    reply(
      alignment,
      refused('notLeader', 'Leadership moved, and the change may be in memory only; run the command again.'),
    );
    return;
  }
  const run = context.runs.get(group.key);
  if (run !== undefined) for (const { id } of group.replicas) checkAgain(run, id);
  const servers = targetsOf(alignment).map((replica) => ({
    replica,
    heldBy: replica === master || profiles.has(replica) ? (alignment.processes.get(replica) ?? null) : null,
  }));
  const command = {
    type: 'group.align',
    key: group.key,
    id: context.newRecordId(),
    settings,
    servers,
    memoryLimit: memoryLimitIn(model.settings),
    detail: `${request.replica ?? 'servers'} aligned with ${master}: ${settingsText(settings) || 'no setting differed'}`,
    by: request.by,
    wallMs: now.wallMs,
  } as const;
  context.emit({ kind: 'propose', command, requester: failures.size === 0 ? requester : null });
  if (failures.size === 0) return;
  const lines = [...failures].map(([id, why]) => `${id} is not aligned: ${why}.`);
  reply(
    alignment,
    refused(
      'brokerRefused',
      `${lines.join(' ')} The other servers are aligned. Fix that, and run the command again.`,
    ),
  );
}
