/**
 * Forecasts the outcome for a RocketMQ broker set, given one leader, by the rules of `core/failover/rocketmq`. The master
 * maintains the sync state set, and its own settings decide what it acknowledges. pollux cannot see those settings, so
 * the forecast assumes the ones that `docs/guides/from-rocketmq.md` recommends.
 */

import type { DeathKind } from '../detection/confirmation.ts';
import { type AskedBroker, chooseMaster } from '../failover/rocketmq/choose-master.ts';
import { DEFAULT_HEARTBEAT_MS, DEFAULT_ROLE_POLL_MS, detectionTimeMs } from '../failover/rocketmq/periods.ts';
import { closedIdcs, cooldownLeftMs } from '../failover/rocketmq/records.ts';
import { authorOf, lifting } from '../leader/brakes.ts';
import { type CommandOptions, commandLine } from '../primitives/command-line.ts';
import { isDegraded, losesLastRemoteMember, stopOfBrokerSet } from '../state/rocketmq/broker-set-queries.ts';
import type { BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import type { AutomaticStop } from '../state/state.ts';
import { type Aftermath, type Fate, isGone } from './aftermath.ts';
import {
  idsText,
  NO_LOSS,
  NO_MAJORITY,
  type Outlook,
  outlook,
  UNKNOWN_LOSS,
  untouched,
  worstOf,
} from './outlook.ts';
import {
  type BrokerSetView,
  brokerIdText,
  masterIn,
  type NodeView,
  type ServerView,
  serverOf,
} from './present.ts';

export const BROKER_SETTINGS_ASSUMED =
  'RocketMQ brokers are assumed to run with allAckInSyncStateSet=true, which pollux doctor checks. Without it a failover may lose messages, unless inSyncReplicas counts all brokers; such a set takes no writes while one is missing. ' +
  'With it, a master of 5.4.0 or newer that is cut off and replaced may lose messages too, which this forecast does not count (pollux alerts explain brokerDropsSlaves).';

/** Estimated durations of the brokers' own steps, with their default settings. */
const ESTIMATES_MS = {
  /** The time from the confirmed death until a slave has joined the new master, so that the master takes messages. */
  election: 5_000,
  /** `haMaxTimeSlaveNotCatchup`: how long a master waits before it drops a lagging slave. */
  slaveDropped: 15_000,
} as const;

type Broker = { readonly id: number; readonly server: ServerView; readonly fate: Fate };

type Scene = {
  readonly after: Aftermath;
  readonly set: BrokerSet;
  readonly master: Broker;
  readonly slaves: readonly Broker[];
  readonly leader: NodeView | null;
  readonly isUnaskable: boolean;
};

const electing = ({ name }: BrokerSet, options: CommandOptions): string =>
  commandLine('broker-set elect', [name], options);

export function forecastBrokerSet(after: Aftermath, view: BrokerSetView, leader: NodeView | null): Outlook {
  const { set } = view;
  const brokers = [...set.brokers.keys()].flatMap((id): Broker[] => {
    const server = serverOf(view, brokerIdText(set, id));
    return server === null ? [] : [{ id, server, fate: after.fateOf(set.key, server) }];
  });
  const master = brokers.find(({ server }) => server === masterIn(view));
  if (master === undefined) {
    const command = commandLine('broker-set show', [set.name]);
    return outlook('staysDown', 'noMaster', 'The broker set has no master.', { command });
  }
  const slaves = brokers.filter((broker) => broker !== master);
  const scene = { after, set, master, slaves, leader, isUnaskable: view.isUnaskable ?? false };
  const { server, fate } = master;
  if (fate === 'diskFull') {
    const detail = `${server.id} refuses messages and still sends heartbeats, so no election starts. Free its disk, or elect another master.`;
    return outlook('blocked', 'diskFull', detail, {
      nextMaster: server,
      command: electing(set, { to: 'ID' }),
    });
  }
  // A broker that still reaches any node is not suspected for silence.
  const isSuspected = isGone(fate) || (leader !== null && !after.controls(leader, server));
  const knownTo = server.isUp ? server.reachedBy : brokers.flatMap((broker) => broker.server.reachedBy);
  const death = leader !== null && isSuspected ? after.deathOf(leader, server, fate, knownTo) : null;
  if (leader !== null && death !== null) return replace(scene, leader, death);
  if (!isGone(fate)) return keep(scene);
  if (leader === null)
    return outlook('staysDown', 'noMajority', `${NO_MAJORITY}, so no master is elected. Bring a node back.`);
  const detail = `Too few nodes hear ${server.id} to confirm its death: that takes a majority at two sites.`;
  return outlook('staysDown', 'notConfirmed', detail, { command: electing(set, { to: 'ID' }) });
}

const stopped = (set: BrokerSet, stop: AutomaticStop): Outlook =>
  outlook('staysDown', 'automaticStopped', `Automation is paused by ${authorOf(stop)}.`, {
    command: lifting(stop, set),
  });

/**
 * The outlook for a master that is left without a slave. Whether it accepts messages depends on its
 * `minInSyncReplicas`, so both cases are shown.
 */
function alone(master: ServerView, otherwise: Outlook): Outlook {
  const detail = `${master.id} is left without a slave. With minInSyncReplicas=2 it refuses messages until one is back.`;
  const blocked = outlook('blocked', 'masterAlone', detail, { nextMaster: master });
  return worstOf({ condition: 'the brokers have minInSyncReplicas=2', outlook: blocked }, [
    { condition: 'they have 1', outlook: otherwise },
  ]);
}

/** The outlook for a master that is left with this many brokers in sync, including itself. */
function withCopies(
  { fixedCopies = 1 }: BrokerSet,
  copies: number,
  master: ServerView,
  otherwise: Outlook,
): Outlook {
  if (copies >= fixedCopies) return copies === 1 ? alone(master, otherwise) : otherwise;
  const detail = `${master.id} waits for ${fixedCopies} copies of each message (inSyncReplicas), and gets ${copies}. Bring the missing brokers back.`;
  return outlook('blocked', 'shortage', detail, { nextMaster: master });
}

/**
 * A simulated answer of this broker to an election's probe. Members of the sync state set have every acknowledged
 * message, so their offsets are treated as equal.
 */
const asAsked = (set: BrokerSet, { id, server }: Broker): AskedBroker => ({
  id,
  site: server.site,
  priority: server.heartbeat?.priority ?? Number.MAX_SAFE_INTEGER,
  serves: true,
  answer: {
    kind: 'answered',
    answerMs: 0,
    brokerName: set.name,
    brokerId: id,
    epochs: [{ epoch: server.heartbeat?.epoch ?? set.masterEpoch, startOffset: 0n, endOffset: 0n }],
    maxOffset: 0n,
  },
});

function withoutSuccessor({ set, master }: Scene, left: readonly Broker[]): Outlook {
  const [outsider] = left;
  if (outsider === undefined) {
    const detail = `No slave is left. The set stays down until ${master.server.id} returns, with the data on its disk.`;
    return outlook('staysDown', 'noSlave', detail, { loss: UNKNOWN_LOSS });
  }
  const held = master.server.heartbeat?.maxOffset;
  const own = outsider.server.heartbeat?.maxOffset;
  const bytes = held === undefined || own === undefined ? null : Math.max(0, Number(held - own));
  return outlook('staysDown', 'unprovable', 'No member of its sync state set is left.', {
    loss: { kind: 'ifForced', bytes },
    command: electing(set, { to: outsider.id, unsafe: true }),
  });
}

/**
 * The remaining cool-down before the next election. Only the leader knows which past elections were caused by a silent
 * master, so the forecast assumes that all were.
 */
function coolingMs({ after: { present }, set }: Scene, death: DeathKind): number {
  if (death !== 'silence') return 0;
  const silentElectionsMs = present.brokerSetHistory
    .filter(({ name, reason, to }) => name === set.name && reason === 'masterLost' && to !== null)
    .map(({ wallMs }) => wallMs);
  return cooldownLeftMs({ silentElectionsMs }, death, {
    monotonicMs: present.wallMs,
    wallMs: present.wallMs,
  });
}

/**
 * The extra delay for a broker that the nodes cannot call: the election waits for its next heartbeat, and the
 * broker learns its role only at its next poll.
 */
const untoldMs = ({ server: { periods } }: Broker): number =>
  (periods?.heartbeatMs ?? DEFAULT_HEARTBEAT_MS) + (periods?.rolePollMs ?? DEFAULT_ROLE_POLL_MS);

function replace(scene: Scene, leader: NodeView, death: DeathKind): Outlook {
  const { after, set, master, slaves } = scene;
  const { present } = after;
  const stop = stopOfBrokerSet(present, set);
  if (stop !== null) return stopped(set, stop);
  const left = slaves.filter(({ server, fate }) => !isGone(fate) && after.controls(leader, server));
  const members = left.filter(({ id }) => set.syncStateSet.includes(id));
  const isUnclean = members.length === 0 && set.uncleanElection === true;
  const closed = closedIdcs(present);
  const open = (isUnclean ? left : members).filter(
    ({ server: { site } }) => site === null || !closed.has(site),
  );
  const asked = open.map((broker) => asAsked(set, broker));
  const { chosen } = chooseMaster(set, asked, () => true, false);
  const next = open.find(({ id }) => id === chosen?.id);
  if (next === undefined) {
    const closing = present.stops.find(
      ({ scope }) => scope.kind === 'idc' && members.some(({ server }) => server.site === scope.site),
    );
    return closing === undefined ? withoutSuccessor(scene, left) : stopped(set, closing);
  }
  const joining = left.filter((one) => one !== next && !after.isCut(one.server.site, next.server.site));
  const isRefused = (master.fate === 'lost' || master.fate === 'down') && !scene.isUnaskable;
  const detectionMs = isRefused ? 0 : detectionTimeMs(set.detectionMs, master.server.periods ?? null);
  const waitsMs = coolingMs(scene, death);
  const isCooling = waitsMs > detectionMs;
  const when = isCooling
    ? ' If a silent master also caused its last two elections, this one waits for their one-minute cool-down.'
    : '';
  const who = isUnclean
    ? 'No member of its sync state set is left, and unclean election is on: another broker is elected.'
    : 'A member of its sync state set is elected.';
  const how = scene.isUnaskable
    ? ' The nodes cannot ask its brokers, so each broker learns its role only at its next poll.'
    : '';
  const detail = `${who}${how}${when}`;
  const elected = outlook('failsOver', isCooling ? 'coolingDown' : 'masterLost', detail, {
    command: isCooling ? electing(set, { to: next.id }) : null,
    nextMaster: next.server,
    otherCandidates: open.filter((one) => one !== next).map(({ server }) => server),
    pauseMs:
      Math.max(detectionMs, waitsMs, after.leaderlessMs) +
      ESTIMATES_MS.election +
      (scene.isUnaskable ? untoldMs(next) : 0),
    loss: isUnclean ? UNKNOWN_LOSS : NO_LOSS,
    degraded: isDegraded({ ...set, master: next.id, syncStateSet: [next, ...joining].map(({ id }) => id) }),
  });
  return withCopies(set, 1 + joining.length, next.server, elected);
}

function keep({ after, set, master, slaves, leader }: Scene): Outlook {
  const nextMaster = master.server;
  const members = slaves.filter(({ id }) => set.syncStateSet.includes(id));
  // A slave that lags or cannot write falls behind, and is dropped like one that is gone.
  const absent = members.filter(
    ({ server, fate }) => fate !== 'well' || after.isCut(server.site, nextMaster.site),
  );
  if (absent.length === 0) return untouched(nextMaster, set.degraded);
  const names = idsText(absent.map(({ server }) => server));
  const blocked = (cause: string, why: string, command: string | null = null): Outlook =>
    outlook('blocked', cause, `Messages wait for ${names}. ${why}`, { nextMaster, command });
  if (leader === null)
    return blocked('noMajority', `${NO_MAJORITY}, so the sync state set cannot change. Bring a node back.`);
  if (!after.controls(leader, nextMaster))
    return blocked('masterInDoubt', `${nextMaster.id} reaches no node that could shrink its sync state set.`);
  const syncStateSet = set.syncStateSet.filter((id) => !absent.some((broker) => broker.id === id));
  if (losesLastRemoteMember(set, syncStateSet)) {
    const why = `No other member is outside the master's IDC, and the set blocks writes in that case.`;
    return blocked('shortage', why, commandLine('broker-set set', [set.name], { 'on-shortage': 'degrade' }));
  }
  const isStuck = syncStateSet.length > 1 && absent.every(({ fate }) => fate !== 'lagging');
  const stuckMs = detectionTimeMs(set.detectionMs, nextMaster.periods ?? null) + untoldMs(master);
  const goesOn = outlook('goesOn', 'slaveLost', `Messages wait until the sync state set drops ${names}.`, {
    nextMaster,
    pauseMs: isStuck ? Math.max(stuckMs, after.leaderlessMs) : ESTIMATES_MS.slaveDropped,
    degraded: isDegraded({ ...set, syncStateSet }),
  });
  return withCopies(set, syncStateSet.length, nextMaster, goesOn);
}
