/**
 * Forecasts the outcome for a group of Redis servers or HTTP brokers, given one leader. It calls the real
 * failover rules in the same order as `core/failover/redis`, with the server reports that would remain after the
 * failure. Only the times are estimates.
 */

import type { DeathKind } from '../detection/confirmation.ts';
import { cooldownSilenceOfGroup } from '../detection/cooldown.ts';
import { CONFIRMATION_PROBE_MS, type ServerReport } from '../detection/evidence.ts';
import { isReceiving, receiptWindowMs } from '../detection/suspicion.ts';
import { removeAfterMs } from '../failover/redis/detection/dead-slave.ts';
import { CLOSE_BYTES, moveTarget } from '../failover/redis/planned-move.ts';
import { authorOf, lifting } from '../leader/brakes.ts';
import { isHostName } from '../primitives/address.ts';
import { must } from '../primitives/assert.ts';
import { commandFor } from '../primitives/command-line.ts';
import { epoch, type NodeName, type ReplicaId, replicaId } from '../primitives/identifiers.ts';
import { type ReplicaState, viewOf } from '../promotion/change-view.ts';
import type { Eligibility, PromotionChoice } from '../promotion/choice.ts';
import type { ServerRead } from '../promotion/coverage.ts';
import { chooseEligible, eligibilityOf } from '../promotion/eligibility.ts';
import { planEpoch } from '../promotion/new-epoch.ts';
import { predictSet } from '../promotion/predict.ts';
import { ruleOfMembers, type WriteRule } from '../promotion/write-rule.ts';
import { currentIpOf } from '../state/groups/resolved-addresses.ts';
import { busyTimeoutOf } from '../state/groups/settings.ts';
import {
  acknowledgingCount,
  activeSyncSet,
  findReplica,
  isAutomaticStopped,
  isMasterHidden,
} from '../state/queries.ts';
import type { AutomaticStop, BrokerGroup } from '../state/state.ts';
import { closedSites } from '../state/tier/stops.ts';
import { type Aftermath, isGone, type ServerFate } from './aftermath.ts';
import {
  type ConditionalOutlook,
  type ForecastLoss,
  idsText,
  NO_LOSS,
  NO_MAJORITY,
  type Outlook,
  outlook,
  UNKNOWN_LOSS,
  untouched,
  worstOf,
} from './outlook.ts';
import { type ForecastGroupView, masterIn, type NodeView, type ServerView, serverOf } from './present.ts';

/**
 * Estimated durations that do not follow from a setting. `test/real/what-if.test.ts` prints them beside its
 * measurements.
 */
const ESTIMATES_MS = {
  /** From the confirmed death to the first acknowledged write: three commits, and the commands to the servers. */
  promotion: 100,
  /** From the end of a process to the probe that shows it. */
  processEnded: 100,
  /** The time until two nodes have found a slave's host gone, while its master still answers. */
  hostGone: 1_300,
  /** How long a silent replication link is still reported as `up`, plus the time that it is then given to reconnect. */
  silentLink: 3_500,
  /** The time until a leader notices that it is cut off from an IDC, and transfers its leadership. */
  handOver: 2_500,
  /** The time that a slave outside the sync set needs to catch up and join. */
  joining: 2_000,
} as const;

type Scene = {
  readonly after: Aftermath;
  readonly view: ForecastGroupView;
  readonly group: BrokerGroup;
  readonly master: ServerView;
  /** The pollux leader after the failure; null if there is none. */
  readonly leader: NodeView | null;
  readonly fateOf: (server: ServerView) => ServerFate;
};

const slavesOf = ({ view, master }: Scene): ServerView[] =>
  view.servers.filter((server) => server !== master);

const siteOf = ({ group }: Scene, id: string) =>
  must(findReplica(group, replicaId(id)), `${id} is no replica of ${group.key}`).site;

export function forecastGroup(after: Aftermath, view: ForecastGroupView, leader: NodeView | null): Outlook {
  const { group } = view;
  const master = masterIn(view);
  const command = commandFor(group, 'group show');
  if (master === null)
    return outlook('staysDown', 'noMaster', 'The group has never had a master.', { command });
  if (group.phase.kind !== 'active')
    return outlook('unknown', 'moving', `The group is ${group.phase.kind}. Ask again when that is over.`, {
      command,
    });
  if (isMasterHidden(group))
    return outlook('unknown', 'stranger', "The server at the master's address may not be the master.", {
      command,
    });
  if (view.servers.every(({ isUp, report }) => !isUp || report === null))
    return outlook('unknown', 'notSeen', 'None of its servers answers any node.', {
      command,
      loss: UNKNOWN_LOSS,
    });
  const fateOf = (server: ServerView): ServerFate => after.fateOf(group.key, server);
  const scene: Scene = { after, view, group, master, leader, fateOf };
  const full = view.servers.find((server) => fateOf(server) === 'diskFull');
  return full === undefined ? follow(scene) : fillDisk(scene, full);
}

function follow(scene: Scene): Outlook {
  const { after, group, master, leader, fateOf } = scene;
  const isRestarted =
    master.report !== null && master.report.incarnation !== group.reigns.at(-1)?.incarnation;
  const fate = isRestarted ? 'down' : fateOf(master);
  // A master that is already down answers no node. Assume that the nodes which reach the group's other
  // servers have reached it before.
  const knownTo = master.isUp ? master.reachedBy : scene.view.servers.flatMap(({ reachedBy }) => reachedBy);
  const isSuspected = leader !== null && knownTo.includes(leader.node) && !hearsMaster(scene, leader);
  const death =
    leader !== null && (isGone(fate) || isSuspected) ? after.deathOf(leader, master, fate, knownTo) : null;
  if (!isGone(fate) && death === null)
    return group.watchOnly ? untouched(master, false) : keep(scene, isSuspected);
  if (group.watchOnly) {
    const detail =
      'The group is watch-only, so pollux promotes no slave. Its Sentinels, if it has them, decide.';
    return outlook('unknown', 'watchOnly', detail, {
      loss: UNKNOWN_LOSS,
      command: commandFor(group, 'group take'),
    });
  }
  if (leader === null) {
    const detail = `${NO_MAJORITY}, so no slave is promoted. Bring a node back.`;
    return outlook('staysDown', 'noMajority', detail, { loss: choose(scene, null, 0).loss });
  }
  if (death === null || !knownTo.includes(leader.node)) return unconfirmed(scene, leader, knownTo);
  return replace(scene, leader, fate, death);
}

/**
 * Whether the leader has signs of life from the master. Other nodes pass on the heartbeats of HTTP brokers, but a Redis
 * master has to answer the leader's own probes.
 */
const hearsMaster = ({ after, group, master }: Scene, leader: NodeView): boolean =>
  group.kind === 'http' ? after.controls(leader, master) : after.reaches(leader, master);

function unconfirmed(scene: Scene, leader: NodeView, knownTo: readonly NodeName[]): Outlook {
  const { group, master } = scene;
  const why = knownTo.includes(leader.node)
    ? `Too few nodes reach ${master.id} to confirm its death: that takes a majority at two sites.`
    : `The leader ${leader.node} does not reach ${master.id}, so it never suspects it.`;
  const { outcome, command, loss } = choose(scene, leader, 0);
  return outlook('staysDown', 'notConfirmed', why, {
    loss,
    command: outcome === 'staysDown' ? command : commandFor(group, 'group failover'),
  });
}

// Forecasts for a group whose master is dead.

function detectionMs({ after, group }: Scene, fate: ServerFate): number {
  const { probeIntervalMs } = after.present;
  if (fate === 'down') return 0;
  if (group.kind === 'http') return group.detectionMs + CONFIRMATION_PROBE_MS;
  if (fate === 'lost') return ESTIMATES_MS.processEnded;
  const silenceMs = receiptWindowMs({ detectionMs: group.detectionMs, probeIntervalMs });
  return fate === 'frozen'
    ? Math.max(silenceMs, busyTimeoutOf(group).busyMs) + CONFIRMATION_PROBE_MS
    : silenceMs;
}

function stopped({ after, group }: Scene, stop: AutomaticStop, rest: Partial<Outlook> = {}): Outlook {
  const leftMs = stop.untilWallMs === null ? null : Math.max(0, stop.untilWallMs - after.present.wallMs);
  const ends = leftMs === null ? '' : ` The pause ends by itself in ${Math.ceil(leftMs / 60_000)} min.`;
  const detail = `Automation is paused by ${authorOf(stop)}.${ends}`;
  return outlook('staysDown', 'automaticStopped', detail, { command: lifting(stop, group), ...rest });
}

function replace(scene: Scene, leader: NodeView, fate: ServerFate, death: DeathKind): Outlook {
  const { after, group } = scene;
  // A new leader has already watched the group as a follower, so it only needs the other nodes to confirm the death.
  const electedMs = after.keepsLeader ? 0 : after.leaderlessMs + CONFIRMATION_PROBE_MS;
  const confirmedMs = Math.max(detectionMs(scene, fate), electedMs);
  const coolingMs =
    death === 'silence' ? cooldownSilenceOfGroup(after.present, group, after.present.wallMs) : 0;
  const chosen = choose(scene, leader, Math.max(confirmedMs, coolingMs) + ESTIMATES_MS.promotion);
  const stop = isAutomaticStopped(after.present, group);
  if (stop !== null) {
    const held = stopped(scene, stop, { loss: chosen.loss });
    return chosen.outcome === 'failsOver' || chosen.command === held.command
      ? held
      : { ...held, detail: `${held.detail} Resuming automation is not enough. ${chosen.detail}` };
  }
  if (coolingMs <= confirmedMs || chosen.outcome !== 'failsOver') return chosen;
  const detail = `The group has just failed over, so its master has to be silent for ${coolingMs / 1_000} s. ${chosen.detail}`;
  return { ...chosen, cause: 'coolingDown', detail, command: commandFor(group, 'group acknowledge') };
}

const isFollowing = ({ group }: Scene, { report }: ServerRead): boolean =>
  isReceiving(report) && report.lineage === group.reigns.at(-1)?.lineage;

const further = (one: bigint, other: bigint): bigint => (one > other ? one : other);

const withOffset = (read: ServerRead, offset: bigint): ServerRead => ({
  ...read,
  report: { ...read.report, offset },
});

/**
 * Forecasts the choice of a new master. Probes read the slaves at different moments, so small differences between their
 * offsets mean nothing. Slaves that keep up are treated as equal, and then the choice is repeated with each of them one
 * byte ahead.
 */
function choose(scene: Scene, leader: NodeView | null, pauseMs: number): Outlook {
  const { after, group, fateOf } = scene;
  const reads = slavesOf(scene).flatMap((server): ServerRead[] =>
    server.report === null || isGone(fateOf(server)) || (leader !== null && !after.controls(leader, server))
      ? []
      : [{ replica: replicaId(server.id), report: server.report }],
  );
  const following = reads.filter((read) => isFollowing(scene, read));
  const lead = following.map(({ report }) => report.offset).reduce(further, 0n);
  const close = following.filter(({ report }) => lead - report.offset <= CLOSE_BYTES);
  const level = further(lead, group.floor);
  const courseWith = (ahead: ServerRead | null): ConditionalOutlook => ({
    condition: ahead === null ? 'the slaves are equally far' : `${ahead.replica} is ahead at that moment`,
    outlook: promote(
      scene,
      reads.map((read) => (close.includes(read) ? withOffset(read, level + BigInt(read === ahead)) : read)),
      pauseMs,
    ),
  });
  return worstOf(courseWith(null), close.length > 1 ? close.map(courseWith) : []);
}

function eligibilityIn({ after, group, view }: Scene): ReadonlyMap<ReplicaId, Eligibility> {
  return new Map(
    group.replicas.flatMap((replica) => {
      const report = serverOf(view, replica.id)?.report ?? null;
      return report === null
        ? []
        : [[replica.id, eligibilityOf(group, replica, report, after.present.wallMs)]];
    }),
  );
}

/**
 * The bytes that may be lost: those that the master has beyond `offset`, plus those that it receives between two
 * probes.
 */
function bytesAtStake({ after, view, master }: Scene, offset: bigint | null): number | null {
  if (offset === null || master.report === null) return null;
  const unseenBytes = ((view.bytesPerSecond ?? 0) * after.present.probeIntervalMs) / 1_000;
  return Math.max(0, Number(master.report.offset - offset)) + Math.ceil(unseenBytes);
}

function unprovable(scene: Scene, reads: readonly ServerRead[], why: string, best: bigint | null): Outlook {
  const { group, master } = scene;
  if (reads.length === 0) {
    const detail = `No slave is left. The group stays down until ${master.id} returns, with the data on its disk.`;
    return outlook('staysDown', 'noSlave', detail, { loss: UNKNOWN_LOSS });
  }
  return outlook('staysDown', 'unprovable', `No slave is proven to hold every acknowledged write: ${why}.`, {
    loss: { kind: 'ifForced', bytes: bytesAtStake(scene, best) },
    command: commandFor(group, 'group failover', { unsafe: true, plan: true }),
  });
}

function promote(scene: Scene, reads: readonly ServerRead[], pauseMs: number): Outlook {
  const { after, group } = scene;
  const prediction = predictSet(group, reads, () => 'is gone');
  if (!prediction.provable) {
    const [why = ''] = prediction.detail.split(/; (?=\S+: is gone)/);
    return unprovable(scene, reads, why, prediction.bestOffset);
  }
  const reason = 'masterLost';
  const phase = { epoch: epoch(group.epoch + 1), recordId: '', preferred: null, unsafe: false };
  const eligibility = eligibilityIn(scene);
  const choice = chooseEligible({
    group: { ...group, phase: { kind: 'fencing', reason, ...phase } },
    reads,
    eligibility,
    avoided: after.present.avoided,
    closedSites: closedSites(after.present, reason),
    collectionOver: true,
  });
  if (choice.kind === 'promote') return newEpoch(scene, choice, reads, pauseMs);
  if (choice.kind === 'barred') return barred(scene, prediction.members, eligibility);
  if (choice.kind !== 'closed') return unprovable(scene, reads, choice.detail, choice.bestOffset);
  const sites = prediction.members.map((id) => siteOf(scene, id));
  const stop = after.present.stops.find(({ scope }) => scope.kind === 'idc' && sites.includes(scope.site));
  return stopped(scene, must(stop, 'a stop closes the IDC'), { detail: `${choice.detail}.` });
}

function barred(
  { group }: Scene,
  bestFirst: readonly ReplicaId[],
  eligibility: ReadonlyMap<ReplicaId, Eligibility>,
): Outlook {
  const id = bestFirst.find((one) => (eligibility.get(one)?.bar ?? null) !== null);
  const bar = must(id === undefined ? null : eligibility.get(id)?.bar, 'a server that counts is barred');
  const detail = `Only ${id} is proven to hold every acknowledged write. It is not promoted, because ${bar.why}.`;
  return outlook('staysDown', 'barred', detail, {
    loss: bar.losesData ? { kind: 'ifForced', bytes: null } : NO_LOSS,
    command: commandFor(group, 'group failover', { to: id, unsafe: bar.losesData, plan: bar.losesData }),
  });
}

const degradedText = ({ policy }: BrokerGroup, { rule: { k } }: Pick<WriteRule, 'rule'>): string =>
  `The policy ${policy} cannot be met then: writes are acknowledged by the master ${k === 0 ? 'alone' : `and ${k} more`}.`;

function shortage({ group }: Scene, nextMaster: ServerView, before: string): Outlook {
  const detail = `${before} The policy ${group.policy} cannot be met then, and the group is set to block writes in that case.`;
  const command = commandFor(group, 'group set', { 'on-shortage': 'degrade' });
  return outlook('blocked', 'shortage', detail, { nextMaster, command });
}

/**
 * The slaves that could still replicate from this master after the failure, whether or not they are in the sync set
 * now.
 */
const slavesLeft = ({ after, view, group, fateOf }: Scene, master: ServerView): ServerView[] =>
  view.servers.filter(
    (server) =>
      server !== master &&
      !isGone(fateOf(server)) &&
      !after.isCut(server.site, master.site) &&
      group.retained?.replicas.includes(replicaId(server.id)) !== true,
  );

const ruleWith = (scene: Scene, master: ServerView, slaves: readonly ServerView[]): WriteRule =>
  ruleOfMembers(
    { ...scene.group, master: replicaId(master.id) },
    siteOf(scene, master.id),
    slaves.map(({ id }) => ({ replica: replicaId(id) })),
  );

/** The outlook when `next` is promoted, given the slaves that would replicate from it. */
function succeed(scene: Scene, next: ServerView, said: string, rest: Partial<Outlook>): Outlook {
  const slaves = slavesLeft(scene, next).filter((server) => server !== scene.master);
  const rule = ruleWith(scene, next, slaves);
  if (rule.short && !rule.degraded) return shortage(scene, next, said);
  const detail = rule.degraded ? `${said} ${degradedText(scene.group, rule)}` : said;
  return outlook('failsOver', 'masterLost', detail, { nextMaster: next, degraded: rule.degraded, ...rest });
}

function newEpoch(
  scene: Scene,
  choice: Extract<PromotionChoice, { kind: 'promote' }>,
  reads: readonly ServerRead[],
  pauseMs: number,
): Outlook {
  const next = must(serverOf(scene.view, choice.candidate), 'the candidate was read');
  const begins = planEpoch(scene.group, choice, reads);
  const waitsMs = begins.short && !begins.degraded ? ESTIMATES_MS.joining : 0;
  if (choice.ground === 'unverified') {
    const said =
      'The slave with the most data takes over. The loss is unknown, because brokers of heartbeat protocol 1 report no truncation.';
    return succeed(scene, next, said, {
      pauseMs: pauseMs + waitsMs,
      loss: { kind: 'possible', bytes: null },
    });
  }
  const isProven = choice.ground === 'proven';
  const loss: ForecastLoss = isProven
    ? NO_LOSS
    : { kind: 'possible', bytes: bytesAtStake(scene, choice.cut) };
  const said = isProven
    ? 'A slave that is proven to hold every acknowledged write takes over.'
    : 'The slave with the most data takes over. Under this policy, writes that no slave has received are lost.';
  return succeed(scene, next, said, { pauseMs: pauseMs + waitsMs, loss });
}

// Forecasts for a group whose master survives.

/** How long writes wait for a slave that no longer acknowledges. */
function removalMs({ after, group, master, fateOf }: Scene, slave: ServerView): number {
  const fate = fateOf(slave);
  if (fate === 'lost' && group.kind === 'redis') return ESTIMATES_MS.processEnded;
  if (
    fate === 'siteLost' &&
    group.kind === 'redis' &&
    after.keepsLeader &&
    busyTimeoutOf(group).hurriesWhenGone
  )
    return ESTIMATES_MS.hostGone;
  const isSilentLink = after.isCut(slave.site, master.site);
  const handOverMs = after.handsOver ? ESTIMATES_MS.handOver : 0;
  return (
    after.leaderlessMs +
    Math.max(handOverMs + removeAfterMs(group), isSilentLink ? ESTIMATES_MS.silentLink : 0)
  );
}

export const NAMES_IN_USE = 'namesInUse';

function withoutDns({ group, master }: Scene, degraded: boolean): Outlook {
  if (
    !group.replicas.some(({ endpoints }) => isHostName(endpoints.replication) || isHostName(endpoints.client))
  )
    return untouched(master, degraded);
  const replicatesByIp = group.replicas.every(
    (server) => !isHostName(server.endpoints.replication) || currentIpOf(server) !== null,
  );
  const detail = replicatesByIp
    ? 'Open connections stay up, nodes remember the addresses, and slaves replicate from IP addresses, so failovers work. ' +
      'A node that restarts finds no server, and a client that has to resolve a name finds no master.'
    : 'Open connections stay up, and nodes remember the addresses. Servers resolve names themselves, so after a failover or ' +
      'a broken link a slave finds no master. Put the names into the hosts files of the servers, or declare IP addresses.';
  return outlook('unaffected', NAMES_IN_USE, detail, { nextMaster: master, degraded });
}

/** The members that remain after the absent ones have timed out, or null if the sync set cannot change. */
function membersAfter(scene: Scene, linked: readonly ServerView[]): ServerView[] | null {
  const { group, view, master } = scene;
  const stateOf = (server: ServerView): ReplicaState => {
    const isThere = server === master || linked.includes(server);
    const awayForMs = isThere ? 0 : Number.POSITIVE_INFINITY;
    return { report: server.report, askedMs: null, reachable: isThere, awayForMs, isDead: !isThere };
  };
  const change = viewOf({
    group,
    replicas: new Map(view.servers.map((server) => [replicaId(server.id), stateOf(server)])),
    progress: { granted: null, fenced: new Map(), chained: new Map(), notNow: new Set() },
    nowMs: 0,
    removeAfterMs: removeAfterMs(group),
  });
  if (change === null || (!change.roomForChange && change.leaving.length === 0)) return null;
  const staying = change.last.members.filter((member) => !change.leaving.includes(member));
  return staying.flatMap(({ replica }) => serverOf(view, replica) ?? []);
}

/** Why the leader could not remove members from the sync set, as a cause and a sentence; null if it could. */
function whyFrozen({ after, leader, master }: Scene, isSuspected: boolean): [string, string] | null {
  if (leader === null)
    return ['noMajority', `${NO_MAJORITY}, so the sync set cannot change. Bring a node back.`];
  if (!isSuspected && after.controls(leader, master)) return null;
  return [
    'masterInDoubt',
    `The leader ${leader.node} does not reach ${master.id}, and no quorum finds it dead. So the leader neither changes the sync set nor fails over. Repair the link.`,
  ];
}

/** Describes how a master with too few slaves treats clients that do not use WAIT. */
function timeFenceText({ kind, timeFenceSeconds }: BrokerGroup): string {
  if (kind !== 'redis') return '';
  return timeFenceSeconds === 0
    ? ' The time fence is off, so clients that do not wait go on writing.'
    : ' The time fence refuses all writes, also of clients that do not wait.';
}

function keep(scene: Scene, isSuspected: boolean): Outlook {
  const { after, group, view, master, fateOf } = scene;
  const set = must(activeSyncSet(group), 'an active group has a sync set');
  const left = slavesLeft(scene, master);
  const members = set.members.flatMap(({ replica }) => serverOf(view, replica) ?? []);
  const receives = (report: ServerReport | null): boolean => report !== null && isReceiving(report);
  const linked = members.filter((member) => left.includes(member) && receives(member.report));
  const absent = members.filter((member) => !linked.includes(member));
  const needed = acknowledgingCount(set);
  const frozen = whyFrozen(scene, isSuspected);
  if (linked.length >= needed) {
    const lagging = linked.find((member) => fateOf(member) === 'lagging');
    if (lagging !== undefined) return lag(scene, lagging, linked.length - 1 < needed, set.degraded);
    if (absent.length === 0)
      return after.failure.kind === 'dnsGone'
        ? withoutDns(scene, set.degraded)
        : untouched(master, set.degraded);
    const detail = `No acknowledgement has to wait for ${idsText(absent)}.`;
    return outlook('unaffected', 'slaveSpared', detail, { nextMaster: master, degraded: set.degraded });
  }
  const waits = absent.length === 0 ? 'The sync set is too small.' : `Writes wait for ${idsText(absent)}.`;
  if (frozen !== null)
    return outlook('blocked', frozen[0], `${waits}${timeFenceText(group)} ${frozen[1]}`, {
      nextMaster: master,
    });
  const staying = membersAfter(scene, linked);
  if (staying === null) {
    const detail = `${waits} The sync set cannot change until its members have caught up after earlier changes.`;
    return outlook('blocked', 'unsettled', detail, {
      nextMaster: master,
      command: commandFor(group, 'group show'),
    });
  }
  const removedMs = Math.max(0, ...absent.map((slave) => removalMs(scene, slave))) + ESTIMATES_MS.promotion;
  const isEnough = ruleWith(scene, master, staying).rule.k <= linked.length;
  const rule = ruleWith(scene, master, isEnough ? staying : left);
  if (rule.short && !rule.degraded) return shortage(scene, master, waits);
  const change = isEnough && absent.length > 0 ? `drops ${idsText(absent)}` : 'gains another member';
  const goesOn = `Writes wait until the sync set ${change}.`;
  return outlook('goesOn', 'slaveLost', rule.degraded ? `${goesOn} ${degradedText(group, rule)}` : goesOn, {
    nextMaster: master,
    degraded: rule.degraded,
    pauseMs: removedMs + (isEnough ? 0 : ESTIMATES_MS.joining),
  });
}

/** The outlook when a slave lags. A slave that still receives data stays in the sync set, however far behind it is. */
function lag({ group, master }: Scene, slave: ServerView, isNeeded: boolean, degraded: boolean): Outlook {
  if (!isNeeded) {
    const detail = `No acknowledgement has to wait for ${slave.id}.`;
    return outlook('unaffected', 'slaveSpared', detail, { nextMaster: master, degraded });
  }
  const detail = `Every acknowledgement waits for ${slave.id}, for as long as it lags. It stays in the sync set while it receives anything.`;
  const command = commandFor(group, 'server drain', slave.id, { plan: true });
  return outlook('goesOn', 'slaveLags', detail, { nextMaster: master, degraded, pauseMs: 0, command });
}

// Forecasts for a server whose disk is full.

/**
 * The outlook for a master that refuses writes but still replicates. It is replaced by a switchover after the group's
 * busy timeout.
 */
function moveAway(scene: Scene): Outlook {
  const { after, group, view, master, leader } = scene;
  const refuses = `${master.id} refuses every write.`;
  const blocked = (cause: string, why: string, command: string | null): Outlook =>
    outlook('blocked', cause, `${refuses} ${why}`, { nextMaster: master, command });
  if (group.watchOnly) return blocked('watchOnly', 'The group is watch-only. Free its disk.', null);
  if (leader === null)
    return blocked('noMajority', `${NO_MAJORITY}, so it is not moved. Free its disk.`, null);
  const stop = isAutomaticStopped(after.present, group);
  if (stop !== null) return blocked('automaticStopped', stopped(scene, stop).detail, lifting(stop, group));
  const reportOf = (id: ReplicaId): ServerReport | null => {
    const server = serverOf(view, id);
    return server?.isUp === true && after.reaches(leader, server) ? server.report : null;
  };
  const closed = closedSites(after.present, 'masterLost');
  const question = {
    group,
    into: null,
    avoided: after.present.avoided,
    eligibility: eligibilityIn(scene),
    reportOf,
  };
  for (const to of [null, ...group.replicas.map(({ id }) => id)]) {
    const plan = moveTarget({ ...question, to });
    if (!plan.ok || closed.has(plan.value.to.site) || reportOf(plan.value.to.id)?.diskFailure !== undefined)
      continue;
    const next = must(serverOf(view, plan.value.to.id), 'the successor has answered');
    const pauseMs = busyTimeoutOf(group).unableMs + ESTIMATES_MS.promotion;
    const said = `${refuses} After the busy timeout, a slave takes over without loss.`;
    return succeed(scene, next, said, { cause: 'diskFull', pauseMs });
  }
  return blocked('diskFull', 'No slave is fit to take over. Free its disk.', commandFor(group, 'group show'));
}

/**
 * Redis exits on a failed disk write if it is a slave, or a master with `appendfsync always`. Probes show
 * whether a server has an append-only file, but neither its `appendfsync` nor whether it saves snapshots. So
 * each possibility is forecast.
 */
function fillDisk(scene: Scene, full: ServerView): Outlook {
  const { group, master } = scene;
  if (group.kind === 'http')
    return outlook('unknown', 'diskFull', `pollux does not see the disk of ${full.id}: the broker decides.`);
  const as = (fate: ServerFate): Outlook =>
    follow({ ...scene, fateOf: (server) => (server === full ? fate : scene.fateOf(server)) });
  const failing = full === master ? moveAway(scene) : as('lost');
  if ((full.report?.disk?.appendOnlyFile ?? null) === null) {
    const unsaved = { condition: 'it saves none', outlook: as('well') };
    return worstOf({ condition: `${full.id} saves snapshots`, outlook: failing }, [unsaved]);
  }
  const always = { condition: 'it has appendfsync always, and so exits', outlook: as('lost') };
  return worstOf(
    { condition: `${full.id} keeps running`, outlook: failing },
    full === master ? [always] : [],
  );
}
