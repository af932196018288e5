/**
 * Takes a broker set from suspicion to the search for a new master. The leader suspects the master from its own
 * evidence, asks all nodes to confirm, and acts only if a quorum finds it dead. A set without a master gets one as soon
 * as a broker with all acknowledged messages is back.
 */

import { aboutBrokerSet } from '../../alerts/subject.ts';
import { isOutdated, loggedAs } from '../../detection/confirmation.ts';
import { SITE_NODES_SILENT_MS } from '../../detection/lost-sites.ts';
import { unreachable } from '../../primitives/assert.ts';
import { commandLine } from '../../primitives/command-line.ts';
import type { NodeName } from '../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../primitives/instant.ts';
import { stopOfBrokerSet, wasNeverMastered } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { isEpochOf } from './choose-master.ts';
import { isClosedSet } from './closed-sets.ts';
import type { BrokerConfirmations, BrokerRound } from './confirmation.ts';
import { handOver } from './hand-over.ts';
import { reopenMaster } from './master-closure.ts';
import { masterlessMessage } from './masterless-text.ts';
import { cooldownLeftMs, cooldownMessage, noteSuspicion, stopMessage } from './records.ts';
import { alertOnOtherController } from './restored-sets.ts';
import { beginSearch, driveSearch, searchForSuccessor } from './search-master.ts';
import type { SetContext, SetRun } from './set-context.ts';
import { tellRoles } from './tell-roles.ts';

/** Pauses between confirmation rounds that do not find the master dead. They double, so that a broken link costs little. */
const NEXT_ROUND_MS = { first: 500, longest: 4_000 } as const;
/**
 * Pauses between searches for a master that find no candidate. A search starts only while some candidate is in contact.
 */
const NEXT_SEARCH_MS = { first: 1_000, longest: 10_000 } as const;
/**
 * When a set with existing brokers is adopted, the election waits this long, and at least three heartbeats, after each
 * new broker appears. A running broker appears with its next heartbeat, and a starting one retries every 5 s.
 */
const ADOPTION_MS = 12_000;
/** The minimum time between two reactions to a broker whose epoch is above the committed one. */
const AHEAD_MS = 5_000;

export type JudgeParts = { readonly sets: SetContext; readonly rounds: BrokerConfirmations };

/**
 * Compares the committed state with the evidence, and takes the next step. It is idempotent, so it can be called at any
 * time.
 */
export function judgeSet(parts: JudgeParts, set: BrokerSet, now: Instant): void {
  const { sets } = parts;
  if (!sets.context.leads(now)) return;
  const run = sets.run(set, now);
  updateAlerts(sets, set, now);
  alertOnOtherController(sets, set, now);
  tellRoles(sets, set, run, now);
  reopenMaster(sets, set, run, now);
  if (sets.awaitsProposal(run, now)) return;
  if (run.search !== null) {
    driveSearch(sets, set, run, now, (again, at) => judgeSet(parts, again, at));
    return;
  }
  if (set.master === null) seekMaster(parts, set, run, now);
  else suspectMaster(parts, set, run, now);
  if (run.search === null) heedAhead(parts, set, run, now);
  if (run.search === null && run.round === null && !sets.awaitsProposal(run, now))
    handOver(sets, set, run, now, (again, at) => judgeSet(parts, again, at));
}

function updateAlerts(sets: SetContext, set: BrokerSet, now: Instant): void {
  if (set.degraded) {
    const members = set.syncStateSet.join(', ');
    const message = `Broker set ${set.name} has no member of its sync state set (${members}) outside its master's IDC. If that IDC is lost, the messages written in the meantime are lost too. Start any broker that is down, and it will rejoin by itself. 'pollux status' shows which broker is down or cannot catch up.`;
    sets.context.alerts.raise('degraded', aboutBrokerSet(set.key), message, now);
  } else sets.context.alerts.clear('degraded', aboutBrokerSet(set.key));
  if (set.master === null) return;
  sets.context.alerts.clear(['masterless', 'unprovable'], aboutBrokerSet(set.key));
}

/** Step 1: checks whether the master appears dead from this node. */
function suspectMaster(parts: JudgeParts, set: BrokerSet, run: SetRun, now: Instant): void {
  const { sets } = parts;
  const master = set.master === null ? undefined : set.brokers.get(set.master);
  if (master === undefined) return;
  if (master.address === '') {
    const message = `Master ${master.id} of broker set ${set.name} is unreachable: another broker now uses its address. Start it at an address of its own, or elect another one with ${commandLine('broker-set elect', [set.name], { to: 'ID' })}.`;
    sets.context.alerts.raise('held', aboutBrokerSet(set.key), message, now);
    return;
  }
  const ref = sets.refOf(set, master);
  const suspicion = sets.masterSuspicion(set, ref, now);
  switch (suspicion.kind) {
    case 'alive':
      dropRound(parts, run);
      run.death = null;
      run.emptyRounds = 0;
      sets.context.alerts.clear(['held', 'automaticStopped', 'coolingDown'], aboutBrokerSet(set.key));
      return;
    case 'heardElsewhere':
      dropRound(parts, run);
      run.death = null;
      // No failover is needed any more, so none is being held back.
      sets.context.alerts.clear(['automaticStopped', 'coolingDown'], aboutBrokerSet(set.key));
      return;
    case 'abstain':
      dropRound(parts, run);
      run.death = null;
      return;
    case 'suspect':
      break;
    default:
      unreachable(suspicion);
  }
  if (run.death !== null && isOutdated(run.death, now)) run.death = null;
  if (run.death !== null) {
    replaceMaster(parts, set, run, now);
    return;
  }
  if (run.round !== null) {
    heedVerdict(parts, set, run, run.round, master, now);
    return;
  }
  if (now.monotonicMs < run.nextRoundMs) return;
  sets.context.log('warn', 'brokerSet.suspected', {
    set: set.name,
    broker: master.id,
    address: master.address,
    suspicion: suspicion.detail,
  });
  const suspected = suspicion.path === 'gone' ? { ...ref, byHost: true as const } : ref;
  run.round = parts.rounds.open(suspected, master.site, suspicion.detail, now);
}

function dropRound({ rounds }: JudgeParts, run: SetRun): void {
  rounds.close(run.round);
  run.round = null;
}

/**
 * A master that any node still hears is not replaced. The nodes share their contacts too slowly for a lost host's short
 * detection, so each of these nodes has to be asked.
 */
const nodesInContact = ({ context }: SetContext, now: Instant): NodeName[] =>
  context.options.voters
    .map(({ node }) => node)
    .filter((node) => context.hears(node, now, SITE_NODES_SILENT_MS));

/** Step 2: acts on the verdict of the confirmation round, once there is one. */
function heedVerdict(
  parts: JudgeParts,
  set: BrokerSet,
  run: SetRun,
  round: BrokerRound,
  master: Broker,
  now: Instant,
): void {
  const { sets, rounds } = parts;
  const conclusion = rounds.conclude(round, now, round.subject.byHost ? nodesInContact(sets, now) : []);
  if (conclusion === null) return;
  run.round = null;
  const level = conclusion.verdict === 'dead' ? 'warn' : 'info';
  sets.context.log(level, 'brokerSet.judged', { set: set.name, broker: master.id, ...loggedAs(conclusion) });
  if (conclusion.verdict !== 'dead') {
    run.emptyRounds += 1;
    run.nextRoundMs = now.monotonicMs + pauseMs(NEXT_ROUND_MS, run.emptyRounds);
    // A broker that cannot be probed is found dead only after a full detection time, so start the next round by then.
    const ref = sets.refOf(set, master);
    const silentAtMs = sets.heardAtMs(ref) + sets.masterSilenceMs(set, ref);
    if (silentAtMs > now.monotonicMs) run.nextRoundMs = Math.min(run.nextRoundMs, silentAtMs);
    const { outcome, detail } = conclusion;
    if (outcome === 'undecided' && silentAtMs <= now.monotonicMs) {
      const message = `Master ${master.id} of broker set ${set.name} is suspected, but is left alone: ${detail}. Check the network between the nodes and that broker. If its clients fail too, move it with ${commandLine('broker-set elect', [set.name], { to: 'ID' })}.`;
      sets.context.alerts.raise('held', aboutBrokerSet(set.key), message, now);
    }
    noteSuspicion(sets, set, run, { outcome, detail }, now);
    return;
  }
  run.emptyRounds = 0;
  run.death = { ...conclusion.death, brokerId: master.id };
  replaceMaster(parts, set, run, now);
}

/**
 * Step 3: starts the search for a successor (`search-master.ts`), unless automation is paused or recent elections
 * require a cool-down.
 */
function replaceMaster(parts: JudgeParts, set: BrokerSet, run: SetRun, now: Instant): void {
  const { sets } = parts;
  const { death } = run;
  if (death === null) return;
  const stop = stopOfBrokerSet(sets.context.state(), set);
  const coolingMs = death.kind === 'silence' ? cooldownLeftMs(sets, set, now) : 0;
  if (stop !== null || coolingMs > 0) {
    const outcome = stop !== null ? 'automaticStopped' : 'coolingDown';
    const message = stop !== null ? stopMessage(set, stop) : cooldownMessage(set, coolingMs);
    sets.context.alerts.raise(outcome, aboutBrokerSet(set.key), message, now);
    noteSuspicion(sets, set, run, { outcome, detail: message }, now);
    run.death = null;
    run.nextRoundMs = now.monotonicMs + (stop === null ? coolingMs : set.detectionMs);
    return;
  }
  const candidates = set.syncStateSet.filter((id) => id !== death.brokerId);
  const { evidence, suspicion } = death;
  const search = { reason: 'masterLost', candidates, wanted: null, unsafe: false, by: 'pollux' } as const;
  beginSearch(sets, set, run, { ...search, detail: suspicion, evidence }, now, (again, at) =>
    judgeSet(parts, again, at),
  );
}

/**
 * For a set without a master: starts a search as soon as a broker that provably holds all acknowledged messages is in
 * contact.
 */
function seekMaster(parts: JudgeParts, set: BrokerSet, run: SetRun, now: Instant): void {
  const { sets } = parts;
  // In a new set, the first broker that asks becomes the master (`firstMaster`).
  if (wasNeverMastered(set)) return;
  if (isClosedSet(sets, set.key, set.name)) sets.context.alerts.clear('masterless', aboutBrokerSet(set.key));
  else sets.context.alerts.raise('masterless', aboutBrokerSet(set.key), masterlessMessage(sets, set), now);
  const stop = stopOfBrokerSet(sets.context.state(), set);
  if (stop !== null) {
    sets.context.alerts.raise('automaticStopped', aboutBrokerSet(set.key), stopMessage(set, stop), now);
    return;
  }
  sets.context.alerts.clear('automaticStopped', aboutBrokerSet(set.key));
  if (now.monotonicMs - sets.watchingSinceMs < set.detectionMs) return;
  if (run.shown.brokers !== set.brokers.size)
    run.shown = { brokers: set.brokers.size, sinceMs: now.monotonicMs };
  const search = set.unproven
    ? searchForAdoption(set)
    : searchForSuccessor(sets, set, 'pollux', 'a member of the sync state set is heard again', now);
  const refs = search.candidates
    .flatMap((id) => set.brokers.get(id) ?? [])
    .map((broker) => sets.refOf(set, broker));
  const newestMs = Math.max(Number.NEGATIVE_INFINITY, ...refs.map((ref) => sets.heardAtMs(ref)));
  // A set that was restored from a backup is known before any of its brokers has appeared. Start the wait with the
  // first contact, so that brokers that joined after the backup have time to appear too.
  if (newestMs === Number.NEGATIVE_INFINITY) run.shown = { ...run.shown, sinceMs: now.monotonicMs };
  if (set.unproven) {
    const showsMs = Math.max(
      ADOPTION_MS,
      ...refs.map((ref) => sets.masterSilenceMs({ detectionMs: 0 }, ref)),
    );
    if (now.monotonicMs - run.shown.sinceMs < showsMs) return;
  }
  if (now.monotonicMs - newestMs >= set.detectionMs) return;
  if (now.monotonicMs < run.nextSearchMs) return;
  run.nextSearchMs = now.monotonicMs + pauseMs(NEXT_SEARCH_MS, run.emptySearches + 1);
  beginSearch(sets, set, run, search, now, (again, at) => judgeSet(parts, again, at));
}

const searchForAdoption = ({ brokers }: BrokerSet) =>
  ({
    reason: 'adoption',
    candidates: [...brokers.keys()],
    wanted: null,
    unsafe: false,
    by: 'pollux',
    detail: 'its brokers had ids or epochs before they were known here',
    evidence: [],
  }) as const;

/**
 * Handles a broker whose epoch is above the committed one. Such a broker ignores role changes with lower epochs. So
 * pollux raises the set's epoch, or holds an election with an epoch above the broker's.
 */
function heedAhead(parts: JudgeParts, set: BrokerSet, run: SetRun, now: Instant): void {
  const { sets } = parts;
  if (now.monotonicMs - run.aheadAskedMs < AHEAD_MS) return;
  const ahead = [...set.brokers.values()].flatMap((broker) => {
    const heartbeat = sets.evidenceStore.of(sets.refOf(set, broker))?.heartbeat ?? null;
    return heartbeat !== null &&
      heartbeat.brokerId === broker.id &&
      heartbeat.epoch > set.masterEpoch &&
      isEpochOf(set, heartbeat.epoch)
      ? [{ id: broker.id, epoch: heartbeat.epoch }]
      : [];
  });
  if (ahead.length === 0) return;
  run.aheadAskedMs = now.monotonicMs;
  const masterEpoch = Math.max(...ahead.map(({ epoch }) => epoch));
  sets.context.log('warn', 'brokerSet.epochAhead', {
    set: set.name,
    epoch: masterEpoch,
    known: set.masterEpoch,
  });
  if (set.master === null) {
    sets.propose(run, { type: 'brokerSet.raiseEpoch', name: set.name, masterEpoch }, now);
    return;
  }
  if (stopOfBrokerSet(sets.context.state(), set) !== null) return;
  const detail = `broker ${ahead.map(({ id }) => id).join(', ')} is in epoch ${masterEpoch}`;
  const search = { reason: 'epochAhead', wanted: null, unsafe: false, by: 'pollux', evidence: [] } as const;
  const candidates = [...new Set([...set.syncStateSet, ...ahead.map(({ id }) => id)])];
  beginSearch(sets, set, run, { ...search, detail, candidates }, now, (again, at) =>
    judgeSet(parts, again, at),
  );
}
