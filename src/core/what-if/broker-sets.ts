/**
 * Forecasts the outcome for a RocketMQ broker set, given one leader, by the rules of `core/failover/rocketmq`. The master
 * maintains the sync state set, and its own settings decide what it acknowledges. Their effect comes from
 * `core/state/rocketmq/predictions.ts`.
 */

import type { DeathKind } from '../detection/confirmation.ts';
import { cooldownSilenceOfSet } from '../detection/cooldown.ts';
import { HOST_GONE_AFTER_MS } from '../detection/pulse-watch.ts';
import { type AskedBroker, chooseMaster } from '../failover/rocketmq/choose-master.ts';
import { DEFAULT_HEARTBEAT_MS, DEFAULT_ROLE_POLL_MS, detectionTimeMs } from '../failover/rocketmq/periods.ts';
import { closedIdcs } from '../failover/rocketmq/records.ts';
import { authorOf, lifting } from '../leader/brakes.ts';
import { type CommandOptions, commandLine } from '../primitives/command-line.ts';
import { allHavePlugIn, hurriesWhenGone, stopOfBrokerSet } from '../state/rocketmq/broker-set-queries.ts';
import type { BrokerSet, Broker as StoredBroker } from '../state/rocketmq/broker-set-state.ts';
import { LOSS_RISKS, predictWrites, withElected } from '../state/rocketmq/predictions.ts';
import { findingsText, lockoutGapIn, unreadinessOf } from '../state/rocketmq/readiness.ts';
import type { AutomaticStop } from '../state/state.ts';
import { type Aftermath, isGone, type ServerFate } from './aftermath.ts';
import {
  type ConditionalOutlook,
  idsText,
  NO_LOSS,
  NO_MAJORITY,
  type Outlook,
  outlook,
  takesWrites,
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

/** Estimated durations of the brokers' own steps, with their default settings. */
const ESTIMATES_MS = {
  /** The time from the confirmed death until a slave has joined the new master, so that the master takes messages. */
  election: 5_000,
  /** The same with the plug-in, which waits for no registration. */
  electionWithPlugIn: 500,
  /** The time that a master with the plug-in needs to drop a slave whose process has ended. */
  closedSlaveDropped: 500,
  /** How often the plug-in asks the nodes for the committed sync state set. */
  plugInPoll: 1_000,
  /** `haMaxTimeSlaveNotCatchup`: how long a master waits before it drops a lagging slave. */
  slaveDropped: 15_000,
} as const;

type Broker = StoredBroker & { readonly server: ServerView; readonly fate: ServerFate };

type Scene = Pick<BrokerSetView, 'isUnaskable' | 'lossRisks' | 'waitsForConsent'> & {
  readonly after: Aftermath;
  readonly set: BrokerSet;
  readonly master: Broker;
  readonly slaves: readonly Broker[];
  readonly leader: NodeView | null;
};

const electing = ({ name }: BrokerSet, options: CommandOptions): string =>
  commandLine('broker-set elect', [name], options);

export function forecastBrokerSet(after: Aftermath, view: BrokerSetView, leader: NodeView | null): Outlook {
  const { set } = view;
  const brokers = [...set.brokers.values()].flatMap((broker): Broker[] => {
    const server = serverOf(view, brokerIdText(set, broker.id));
    return server === null ? [] : [{ ...broker, server, fate: after.fateOf(set.key, server) }];
  });
  const master = brokers.find(({ server }) => server === masterIn(view));
  if (master === undefined) {
    const command = commandLine('broker-set show', [set.name]);
    return outlook('staysDown', 'noMaster', 'The broker set has no master.', { command });
  }
  const slaves = brokers.filter((broker) => broker !== master);
  const scene = { ...view, after, master, slaves, leader };
  const { server, fate } = master;
  if (fate === 'diskFull') {
    const handedOver = master.handsOver && leader !== null ? replace(scene, leader, 'processEnded') : null;
    if (handedOver?.nextMaster != null && handedOver.loss.kind === NO_LOSS.kind) return handedOver;
    const why = master.handsOver
      ? 'no other broker can take over'
      : 'without the current plug-in no election starts';
    const detail = `${server.id} refuses messages, and ${why}. Free its disk, or elect another master.`;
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
 * Completes the outlook `writing` by what the master of `set` does with these members. If that depends on a setting
 * which pollux has not read, both cases are shown.
 */
function withMembers(set: BrokerSet, master: Broker, members: readonly number[], writing: Outlook): Outlook {
  const { state, detail, command } = predictWrites(set, master, members);
  if (state === 'met') return writing;
  const degraded = { ...writing, degraded: true, detail: `${writing.detail} Afterwards ${detail}.` };
  if (state === 'degraded') return degraded;
  const verdict = state === 'blocked' ? 'takes no writes' : 'may take no writes';
  const cause = members.length === 1 ? 'masterAlone' : 'shortage';
  const blocked = outlook('blocked', cause, `The set ${verdict} until a slave is back, because ${detail}.`, {
    nextMaster: master.server,
    loss: writing.loss,
    command,
  });
  if (state === 'blocked') return blocked;
  return worstOf({ condition: 'it has minInSyncReplicas=2', outlook: blocked }, [
    { condition: 'it has 1', outlook: degraded },
  ]);
}

/** Adds what the replaced master can lose. A master whose process has ended sends no further acknowledgement. */
function withLoss({ master, lossRisks }: Scene, replaced: Outlook): Outlook {
  const risk = lossRisks.find((one) => one !== 'dropsSlaves' || master.fate !== 'lost');
  if (risk === undefined) return replaced;
  const detail = `${replaced.detail} Broker ${master.id} ${LOSS_RISKS[risk]}.`;
  return { ...replaced, detail, loss: UNKNOWN_LOSS };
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
  gaps: server.gaps,
  answer: {
    kind: 'answered',
    answerMs: 0,
    brokerName: set.name,
    brokerId: id,
    epochs: [{ epoch: server.heartbeat?.epoch ?? set.masterEpoch, startOffset: 0n, endOffset: 0n }],
    maxOffset: 0n,
  },
});

/** One sentence for each broker that cannot be elected, each with a space before it. */
const objectionsText = (brokers: readonly Broker[]): string =>
  brokers
    .flatMap(({ server }) =>
      server.objection === undefined ? [] : ` ${server.id} cannot be elected: ${server.objection}.`,
    )
    .join('');

function withoutSuccessor({ set, master }: Scene, left: readonly Broker[]): Outlook {
  const outsider = left.find(({ server }) => server.objection === undefined) ?? left[0];
  if (outsider === undefined) {
    const detail = `No slave is left. The set stays down until ${master.server.id} returns, with the data on its disk.`;
    return outlook('staysDown', 'noSlave', detail, { loss: UNKNOWN_LOSS });
  }
  const held = master.server.heartbeat?.maxOffset;
  const own = outsider.server.heartbeat?.maxOffset;
  const isMeasured = held !== undefined && own !== undefined && outsider.server.objection === undefined;
  const bytes = isMeasured ? Math.max(0, Number(held - own)) : null;
  const objections = objectionsText(left);
  const detail = `No member of its sync state set is left${objections === '' ? '' : ' that can be elected'}.${objections}`;
  return outlook('staysDown', 'unprovable', detail, {
    loss: { kind: 'ifForced', bytes },
    command: electing(set, { to: outsider.id, unsafe: true }),
  });
}

/** How long it takes until the master is suspected, unless a cool-down prolongs that. */
function detectedMs({ set, master, isUnaskable }: Scene, isCooling: boolean): number {
  if (master.fate === 'diskFull') return DEFAULT_HEARTBEAT_MS;
  const hasEnded = master.fate === 'lost' || master.fate === 'down';
  if (hasEnded && !isUnaskable) return 0;
  const isHurried = hurriesWhenGone(set) && master.fate === 'siteLost' && !isUnaskable && !isCooling;
  return isHurried ? HOST_GONE_AFTER_MS : detectionTimeMs(set.detectionMs, master.server.periods ?? null);
}

/**
 * The extra delay for a broker that the nodes cannot call: the election waits for its next heartbeat, and the
 * broker learns its role only at its next poll.
 */
const untoldMs = ({ server: { periods } }: Broker): number =>
  (periods?.heartbeatMs ?? DEFAULT_HEARTBEAT_MS) + (periods?.rolePollMs ?? DEFAULT_ROLE_POLL_MS);

function replace(scene: Scene, leader: NodeView, death: DeathKind): Outlook {
  const { after, set, slaves } = scene;
  const { present } = after;
  const stop = stopOfBrokerSet(present, set);
  if (stop !== null) return stopped(set, stop);
  const left = slaves.filter(({ server, fate }) => !isGone(fate) && after.controls(leader, server));
  const fit = left.filter(({ server }) => server.objection === undefined);
  const members = fit.filter(({ id }) => set.syncStateSet.includes(id));
  const isUnclean = members.length === 0 && set.uncleanElection === true;
  const closed = closedIdcs(present);
  const open = (isUnclean ? fit : members).filter(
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
  // Any candidate may be ahead at the last moment, and each has settings of its own.
  const courseOf = (successor: Broker): ConditionalOutlook => ({
    condition: `${successor.server.id} is elected`,
    outlook: elect(scene, successor, left, death),
  });
  // Only where all brokers have the plug-in does a ready member also win against a longer log.
  const isPassedOver = ({ server }: Broker): boolean =>
    allHavePlugIn(set) && unreadinessOf(server.gaps ?? []) > unreadinessOf(next.server.gaps ?? []);
  const rivals = open.filter((one) => one !== next && !isPassedOver(one));
  return withLoss(scene, worstOf(courseOf(next), rivals.map(courseOf)));
}

/** One sentence for each broker that is not ready to be the master, each with a space before it. */
const gapsText = (brokers: readonly Broker[]): string =>
  brokers
    .flatMap(({ server: { id, gaps } }) => (gaps === undefined ? [] : ` ${id} ${findingsText(gaps)}.`))
    .join('');

/** A master that refuses the applications is an outage for them, although the set has failed over. */
function withLockout({ server }: Broker, elected: Outlook): Outlook {
  const gap = lockoutGapIn(server.gaps ?? []);
  if (gap === undefined) return elected;
  const detail = `${server.id} is elected, but ${findingsText(server.gaps ?? [])}, so it refuses those clients. ${gap.remedy}`;
  // The lockout outlasts whatever else blocks the writes, such as a lack of members.
  if (!takesWrites(elected.outcome)) return { ...elected, detail: `${elected.detail} ${detail}` };
  return outlook('blocked', 'clientsLockedOut', detail, { nextMaster: server, loss: elected.loss });
}

/** The outlook if `next` is elected, and the other brokers of `left` follow it. */
function elect(scene: Scene, next: Broker, left: readonly Broker[], death: DeathKind): Outlook {
  const { after, set } = scene;
  const isUnclean = !set.syncStateSet.includes(next.id);
  const members = left
    .filter(({ site, server }) => server.objection === undefined && !after.isCut(site, next.site))
    .map(({ id }) => id);
  const waitsMs = death === 'silence' ? cooldownSilenceOfSet(after.present, set, after.present.wallMs) : 0;
  const detectionMs = detectedMs(scene, waitsMs > 0);
  const isCooling = waitsMs > detectionMs;
  const when = isCooling
    ? ` The set has just failed over, so its master has to be silent for ${waitsMs / 1_000} s.`
    : '';
  const who = isUnclean
    ? 'No member of its sync state set is left, and unclean election is on: another broker is elected.'
    : 'A member of its sync state set is elected.';
  const how = scene.isUnaskable
    ? ' The nodes cannot ask its brokers, so each broker learns its role only at its next poll.'
    : '';
  const detail = `${who}${objectionsText(left)}${gapsText(left)}${how}${when}`;
  const elected = outlook('failsOver', isCooling ? 'coolingDown' : 'masterLost', detail, {
    command: isCooling ? electing(set, { to: next.id }) : null,
    nextMaster: next.server,
    pauseMs:
      Math.max(detectionMs, waitsMs, after.leaderlessMs) +
      (next.hasPlugIn ? ESTIMATES_MS.electionWithPlugIn : ESTIMATES_MS.election) +
      (scene.isUnaskable ? untoldMs(next) : 0),
    loss: isUnclean ? UNKNOWN_LOSS : NO_LOSS,
  });
  return withLockout(next, withMembers(withElected(set, next), next, members, elected));
}

/** How long messages wait until the sync state set has dropped these members. */
function droppedMs({ set, master }: Scene, absent: readonly Broker[]): number {
  if (absent.some(({ fate }) => fate === 'lagging')) return ESTIMATES_MS.slaveDropped;
  const periods = master.server.periods ?? null;
  const detectionMs = detectionTimeMs(set.detectionMs, periods);
  if (!master.hasPlugIn) return detectionMs + untoldMs(master);
  if (absent.every(({ fate }) => fate === 'lost')) return ESTIMATES_MS.closedSlaveDropped;
  return detectionMs + (periods?.heartbeatMs ?? DEFAULT_HEARTBEAT_MS) + ESTIMATES_MS.plugInPoll;
}

function keep(scene: Scene): Outlook {
  const { after, set, master, slaves, leader, waitsForConsent } = scene;
  const nextMaster = master.server;
  const members = slaves.filter(({ id }) => set.syncStateSet.includes(id));
  // A slave that lags or cannot write falls behind, and is dropped like one that is gone.
  const absent = members.filter(
    ({ server, fate }) => fate !== 'well' || after.isCut(server.site, nextMaster.site),
  );
  if (absent.length === 0) {
    const unchanged = untouched(nextMaster, set.degraded);
    const isBlocked = predictWrites(set, master, set.syncStateSet).state === 'blocked';
    return isBlocked ? withMembers(set, master, set.syncStateSet, unchanged) : unchanged;
  }
  const names = idsText(absent.map(({ server }) => server));
  const blocked = (cause: string, why: string): Outlook =>
    outlook('blocked', cause, `Messages wait for ${names}. ${why}`, { nextMaster });
  if (leader === null)
    return blocked('noMajority', `${NO_MAJORITY}, so the sync state set cannot change. Bring a node back.`);
  if (!after.controls(leader, nextMaster))
    return blocked('masterInDoubt', `${nextMaster.id} reaches no node that could shrink its sync state set.`);
  const syncStateSet = set.syncStateSet.filter((id) => !absent.some((broker) => broker.id === id));
  const left = members.filter((broker) => !absent.includes(broker));
  const detail = `Messages wait until the sync state set drops ${names}.${gapsText(left)}`;
  const goesOn = outlook('goesOn', 'slaveLost', detail, {
    nextMaster,
    pauseMs: Math.max(droppedMs(scene, absent), after.leaderlessMs),
  });
  const shrunk = withMembers(set, master, syncStateSet, goesOn);
  const isSilent = absent.some(({ fate }) => fate !== 'lost' && fate !== 'lagging');
  const keepsLastSlave = syncStateSet.length === 1 && isSilent && !waitsForConsent;
  return keepsLastSlave && shrunk.outcome === 'goesOn'
    ? blocked('shortage', 'Without the plug-in, the last slave is dropped only once its connection closes.')
    : shrunk;
}
