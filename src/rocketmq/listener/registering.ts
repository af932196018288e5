/**
 * Commits what is new in a registration (103). A broker sends the same body to every node. Each node compares
 * it with its state, and remembers what it has compared. The leader commits the difference; a follower
 * proposes it only if the leader has not done so after a short wait. A topic that cannot be accepted is left
 * out and noted for an alert, and all other topics are served.
 */

import { sum } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { BrokerSetCommand } from '../../core/state/rocketmq/broker-set-command.ts';
import { hasNewMaster } from '../../core/state/rocketmq/broker-set-queries.ts';
import type { DataVersion, LeftOutTopic } from '../../core/state/rocketmq/broker-set-state.ts';
import {
  newsIn,
  planDrops,
  planOvertaken,
  planRegistration,
  type Reported,
  registrationStanding,
  screenTopics,
  topicsMissingFrom,
} from '../../core/state/rocketmq/registration-plan.ts';
import {
  headOf,
  isSameVersion,
  type RegistrationHead,
  topicAuthorOf,
} from '../../core/state/rocketmq/registration-rules.ts';
import { placeOf } from '../../core/state/rocketmq/topic-places.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { damageText } from '../wire/damage.ts';
import {
  bodyChecksum,
  decodeRegisterBrokerBody,
  findVersion,
  type RegisterBrokerBody,
} from '../wire/messages/registration.ts';
import type { ParsedPiece } from '../wire/messages/stock-registration.ts';
import { propose, proposeRegistration } from './asking.ts';
import { andThen, type NowOrLater, type RemotingCall, type RocketmqListenerView } from './command.ts';
import type { KnownPiece } from './read-bodies.ts';

/** A registration without its body. */
export type RegistrationHeader = Omit<RegistrationHead, 'dataVersion'>;

/** What is known of a registration from its header and the beginning of its body. */
export type Outline = {
  readonly header: RegistrationHeader;
  /** The checksum in the header. It is verified only if the body is parsed. */
  readonly checksum: number;
  /** The header together with the data version. Null if that version cannot be found without parsing the body. */
  readonly head: RegistrationHead | null;
};

export function outlineOf(
  request: RemotingCall['request'],
  header: RegistrationHeader,
  checksum: number,
): Outline {
  const dataVersion = findVersion(request.body);
  return { header, checksum, head: dataVersion === null ? null : headOf(header, dataVersion) };
}

/** Whether a registration holds nothing new. */
export function isKnown(listener: RocketmqListenerView, { head, checksum }: Outline): boolean {
  if (head === null) return false;
  const state = listener.nodeApi.state();
  const standing = registrationStanding(state, head);
  if (!standing.ok || !standing.value.isHeadKnown) return false;
  return !standing.value.isAuthor || listener.bodies.has(state, head, checksum);
}

const NO_TOPICS: Reported = { topics: [], staticTopics: [] };

const FORGOTTEN =
  'What this broker had registered was changed while it registered the same again. Let it register once more.';

const LONG_BODY_BYTES = 16 * 1024;
const NONE_LACKING: ReadonlySet<string> = new Set();
const TAKEN: Result<null> = accepted(null);

/**
 * Processes a registration. It fails if the state machine refuses a command, if the body cannot be parsed, or if the
 * body was discarded as known and the state has changed since.
 */
export function register(call: RemotingCall, outline: Outline): NowOrLater<Result<null>> {
  const { listener, request } = call;
  const { header, checksum } = outline;
  const atArrival = versionInState(listener.nodeApi.state(), header);
  return listener.turns.inTurn(header.address, () => {
    if (isKnown(listener, outline)) {
      noteSignOfLife(call, header);
      return noteLeftOut(listener, header, [], false);
    }
    return andThen(readingOf(call, outline), (reading) => {
      if (!reading.ok) return reading;
      const taking = { listener, atArrival, reading: reading.value };
      if (needsNoCommit(taking, checksum)) {
        noteSignOfLife(call, header);
        return remember(taking, checksum, NONE_LACKING, []);
      }
      return andThen(listener.claims.judge(reading.value.head), (claim) => {
        if (provesLife(taking, claim)) noteSignOfLife(call, header);
        return claim.ok ? commitAndRemember(taking, checksum, request.body.length) : claim;
      });
    });
  });
}

/**
 * The sign of life has to precede the commit. Otherwise the leader would see the new registration while the broker's
 * last known connection is a closed one, and could remove the broker from the routes again.
 */
function noteSignOfLife({ listener, channel }: RemotingCall, header: RegistrationHeader): void {
  const { cluster, name, address, brokerId } = header;
  const sign = { cluster, name, address, brokerId, channel: channel.id };
  listener.knownBrokers.registered({ ...sign, what: 'registered' });
}

/** A refused registration proves nothing about the broker that it names, unless it is merely out of date. */
function provesLife({ listener, reading: { head, topicCount } }: Taking, claim: Result<null>): boolean {
  const judged = claim.ok ? registrationStanding(listener.nodeApi.state(), head, topicCount) : claim;
  return judged.ok || judged.refusal.code === 'staleRegistration';
}

async function commitAndRemember(taking: Taking, checksum: number, bytes: number): Promise<Result<null>> {
  const taken = (await leftToLeader(taking, bytes)) ?? (await commitWhatFits(taking));
  return taken.ok ? conclude(taking, checksum, taken.value === 'noRoom') : taken;
}

function readingOf(call: RemotingCall, outline: Outline): NowOrLater<Result<Reading>> {
  const { listener, request } = call;
  if (request.isPassedOver === true) return refused('overloaded', FORGOTTEN);
  return request.body.length < LONG_BODY_BYTES
    ? read(call, outline)
    : listener.parsing.inTurn(() => read(call, outline));
}

type Reading = {
  readonly head: RegistrationHead;
  /** The number of topics in the whole body. */
  readonly topicCount: number;
  /** The parsed topics, without those that were skipped as already known and those that were rejected. */
  readonly reported: Reported;
  readonly leftOut: readonly LeftOutTopic[];
  /** Topics that the master no longer has. Empty unless `deleteTopicWithBrokerRegistration` is on. */
  readonly gone: readonly string[];
  readonly skipped: readonly KnownPiece[];
  readonly parsed: readonly ParsedPiece[];
};

type Taking = {
  readonly reading: Reading;
  readonly listener: RocketmqListenerView;
  /** The broker's data version in the state when the registration arrived. */
  readonly atArrival: DataVersion | null;
};

function read({ listener, request }: RemotingCall, { header, checksum }: Outline): Result<Reading> {
  if (bodyChecksum(request) !== checksum) return refused('invalidRequest', 'crc32 not match');
  const state = listener.nodeApi.state();
  const decoded = decodeRegisterBrokerBody(request, listener.bodies.pieces(state, header.name));
  if (decoded.kind === 'damaged') return refused('invalidRequest', damageText(decoded.damage));
  const { body, skipped, parsed } = decoded.value;
  const { leftOut, ...reported } = screenTopics(reportedIn(body), body.unreadable ?? []);
  const skippedCount = sum(skipped.map(({ hashes }) => hashes.length));
  const topicCount = skippedCount + reported.topics.length + leftOut.length;
  const head = headOf(header, body.dataVersion);
  const drops =
    listener.options.deleteTopicWithBrokerRegistration === true &&
    head.brokerId === 0 &&
    !hasNewMaster(state, head.name, listener.clock.now().wallMs, RESTORING_MS);
  const gone = drops ? goneTopics(state, request, head, skippedCount, reported) : [];
  return accepted({ head, topicCount, reported, leftOut, gone, skipped, parsed });
}

/**
 * How long after an election no topics are dropped from the routes. A new master lacks the topics that it had not
 * copied yet, and pollux creates them again in this time.
 */
const RESTORING_MS = 60_000;

function goneTopics(
  state: MetadataState,
  request: RemotingCall['request'],
  { name }: RegistrationHead,
  skippedCount: number,
  { topics }: Reported,
): readonly string[] {
  const held = topics.filter(({ topic }) => placeOf(state.topicQueues.get(topic), name) !== null);
  if (skippedCount + held.length >= (state.namedSets.get(name)?.topics ?? 0)) return [];
  // The cache keeps no topic names for the skipped parts of the body, so parse the whole body.
  const whole = decodeRegisterBrokerBody(request);
  if (whole.kind === 'damaged') return [];
  const { topicConfigTable, unreadable = [] } = whole.value.body;
  return topicsMissingFrom(state, name, new Set([...topicConfigTable.keys(), ...unreadable]));
}

/** The only scope that stock brokers use. */
const SCOPE = '__global__';

const reportedIn = ({ topicConfigTable, topicQueueMappingInfoMap }: RegisterBrokerBody): Reported => ({
  topics: [...topicConfigTable.values()].map((topic) => ({
    topic: topic.topicName,
    readQueues: topic.readQueueNums,
    writeQueues: topic.writeQueueNums,
    permission: topic.perm,
    sysFlag: topic.topicSysFlag,
  })),
  staticTopics: [...topicQueueMappingInfoMap.values()].map((mapping) => ({
    topic: mapping.topic,
    scope: mapping.scope ?? SCOPE,
    totalQueues: mapping.totalQueues,
    epoch: mapping.epoch,
    queues: [...mapping.currIdMap],
  })),
});

function versionInState(state: MetadataState, { name, address }: RegistrationHeader): DataVersion | null {
  const registration = state.registrations.get(address);
  return registration?.name === name ? registration.dataVersion : null;
}

/** True if the body comes from the broker whose topic list counts for the whole set, and has nothing to commit now. */
function needsNoCommit(taking: Taking, checksum: number): boolean {
  const { listener, reading } = taking;
  const { head, reported, topicCount, leftOut, gone } = reading;
  const state = listener.nodeApi.state();
  const before = versionInState(state, head);
  if (before === null || leftOut.length + gone.length > 0) return false;
  const known = mayLeaveVersion(taking, before, checksum) ? headOf(head, before) : head;
  const standing = registrationStanding(state, known, topicCount);
  if (!standing.ok || !standing.value.isHeadKnown || !standing.value.isAuthor) return false;
  const news = newsIn(state, head.name, reported);
  return news.topics.length + news.staticTopics.length === 0;
}

/**
 * True if this part of a split registration may leave its new data version to be committed with the part that
 * has the change, which saves a commit. If no part has a change, the version is committed when this body
 * arrives again.
 */
function mayLeaveVersion(
  { listener, reading: { head, topicCount } }: Taking,
  before: DataVersion,
  checksum: number,
): boolean {
  const state = listener.nodeApi.state();
  const { stateVersion, counter } = head.dataVersion;
  const isPart = topicCount > 1 && topicCount < (state.namedSets.get(head.name)?.topics ?? 0);
  const isNewer = before.stateVersion === stateVersion && before.counter < counter;
  return isPart && isNewer && !listener.bodies.has(state, head, checksum);
}

/** Whether another node has committed a later registration of this broker since this one arrived. */
function isOvertaken(state: MetadataState, { reading: { head }, atArrival }: Taking): boolean {
  const own = head.dataVersion;
  const now = versionInState(state, head);
  return (
    now !== null &&
    (atArrival === null || !isSameVersion(atArrival, now)) &&
    now.stateVersion >= own.stateVersion &&
    now.timestamp >= own.timestamp &&
    now.counter > own.counter
  );
}

/** The commands that are still needed to commit the registration with the topics in `reported`. */
function plan(taking: Taking, reported: Reported): Result<readonly BrokerSetCommand[]> {
  const { head, topicCount, gone } = taking.reading;
  const state = taking.listener.nodeApi.state();
  if (isOvertaken(state, taking)) return accepted(planOvertaken(state, head, reported));
  const planned = planRegistration(state, head, reported.topics, reported.staticTopics, topicCount);
  return planned.ok ? accepted([...planned.value, ...planDrops(state, head, gone)]) : planned;
}

/**
 * How long a follower waits for the leader to commit a registration: a base time, plus a time per byte, up to
 * a maximum. The leader may have to read the registrations of all brokers at once. Brokers wait at least
 * three seconds.
 */
const LEFT_TO_LEADER_MS = 250;
const LEFT_TO_LEADER_PER_BYTE_MS = 0.002;
const LEFT_TO_LEADER_AT_MOST_MS = 2_000;

/**
 * On a follower, waits for the leader to commit the registration, and returns the outcome. Returns null if this node
 * has to propose the registration itself.
 */
async function leftToLeader(taking: Taking, bytes: number): Promise<Result<null> | null> {
  const { listener, reading } = taking;
  const { head, topicCount, reported } = reading;
  const leftMs = Math.min(LEFT_TO_LEADER_MS + bytes * LEFT_TO_LEADER_PER_BYTE_MS, LEFT_TO_LEADER_AT_MOST_MS);
  const untilMs = listener.clock.now().monotonicMs + leftMs;
  const remainingMs = (): number => Math.max(0, untilMs - listener.clock.now().monotonicMs);
  while (listener.nodeApi.status().role !== 'leader' && remainingMs() > 0) {
    const state = listener.nodeApi.state();
    const standing = registrationStanding(state, head, topicCount);
    if (!standing.ok) return standing;
    if (standing.value.isHeadKnown || isOvertaken(state, taking)) {
      const planned = plan(taking, reported);
      if (planned.ok && planned.value.length === 0) return accepted(null);
    }
    await nextChange(taking, remainingMs());
  }
  return null;
}

/**
 * Resolves when the state of this broker or its set changes, when this node becomes leader, or at the
 * timeout. Other commits do not wake it, because fifty brokers with thousands of topics each may be waiting
 * here.
 */
function nextChange(
  { listener: { nodeApi, timers }, reading: { head } }: Taking,
  withinMs: number,
): Promise<void> {
  const entries = () => [
    nodeApi.state().registrations.get(head.address),
    nodeApi.state().namedSets.get(head.name),
  ];
  const before = entries();
  return new Promise((resolve) => {
    const end = (): void => {
      stopTimer();
      stopListening();
      resolve();
    };
    const stopTimer = timers.after(Math.ceil(withinMs), end);
    const stopListening = nodeApi.onApplied(() => {
      if (entries().some((entry, at) => entry !== before[at]) || nodeApi.status().role === 'leader') end();
    });
  });
}

async function commit(taking: Taking, reported: Reported): Promise<Result<null>> {
  const planned = plan(taking, reported);
  if (!planned.ok) return planned;
  for (const command of planned.value) {
    const done = await proposeRegistration(taking.listener, command);
    if (!done.ok) return done;
  }
  return accepted(null);
}

const isFull = (outcome: Result<null>): boolean => !outcome.ok && outcome.refusal.code === 'limitReached';

/**
 * Commits the registration. If the replicated state has no room for all topics, it registers the broker without them,
 * and then adds as many as fit. Only proposing a command shows whether it fits. So the batch size doubles until a batch
 * is refused, and halves from then on.
 */
async function commitWhatFits(taking: Taking): Promise<Result<'noRoom' | null>> {
  const { listener, reading } = taking;
  const { head, reported } = reading;
  const noted = listener.nodeApi.state().namedSets.get(head.name)?.leftOut?.named ?? [];
  // Skip the attempt with all topics if the replicated state was full before, or it would be refused at every
  // registration.
  const all = noted.some(({ why }) => why === 'noRoom') ? null : await commit(taking, reported);
  if (all !== null && !isFull(all)) return all;
  const bare = await commit(taking, NO_TOPICS);
  if (!bare.ok) return bare;
  const news = newsIn(listener.nodeApi.state(), head.name, reported);
  const names = cheapestFirst(listener.nodeApi.state(), head, news);
  let from = 0;
  let portion = 1;
  let wasRefused = false;
  while (from < names.length && portion > 0) {
    const chosen = new Set(names.slice(from, from + portion));
    const isChosen = ({ topic }: { readonly topic: string }): boolean => chosen.has(topic);
    const some = { topics: news.topics.filter(isChosen), staticTopics: news.staticTopics.filter(isChosen) };
    const done = await commit(taking, some);
    if (!done.ok && !isFull(done)) return done;
    if (done.ok) from += portion;
    wasRefused ||= !done.ok;
    portion = wasRefused ? Math.floor(portion / 2) : portion * 2;
  }
  // A batch that was refused half-way has left the registration incomplete.
  const completed = await commit(taking, NO_TOPICS);
  return completed.ok && from < names.length ? accepted('noRoom') : completed;
}

/**
 * Orders topics by their cost in the state: those that the set already has, then those of other sets, then
 * new ones. New static topics have their own limit, and come last.
 */
function cheapestFirst(state: MetadataState, { name }: RegistrationHead, news: Reported): readonly string[] {
  const costs = new Map<string, number>();
  for (const { topic } of news.topics) {
    const places = state.topicQueues.get(topic);
    costs.set(topic, places === undefined ? 2 : placeOf(places, name) === null ? 1 : 0);
  }
  for (const { topic } of news.staticTopics) costs.set(topic, state.staticTopics.has(topic) ? 1 : 3);
  return [...costs].sort(([, one], [, other]) => one - other).map(([topic]) => topic);
}

/** After the commit, finds which topics of the body are still missing from the state. */
function conclude(taking: Taking, checksum: number, hadNoRoom: boolean): NowOrLater<Result<null>> {
  const { head, reported, leftOut } = taking.reading;
  const state = taking.listener.nodeApi.state();
  const standing = registrationStanding(state, head);
  if (!standing.ok || !standing.value.isHeadKnown || !standing.value.isAuthor) return TAKEN;
  const news = newsIn(state, head.name, reported);
  const lacking = new Set([...news.topics, ...news.staticTopics].map(({ topic }) => topic));
  const withoutRoom = hadNoRoom ? [...lacking].map((topic) => ({ topic, why: 'noRoom' as const })) : [];
  for (const { topic } of leftOut) lacking.add(topic);
  return remember(taking, checksum, lacking, [...leftOut, ...withoutRoom]);
}

/** Caches the parts of the body that are in the state, and notes the topics that were left out. */
function remember(
  { listener, reading: { head, skipped, parsed, topicCount } }: Taking,
  checksum: number,
  lacking: ReadonlySet<string>,
  leftOut: readonly LeftOutTopic[],
): NowOrLater<Result<null>> {
  const state = listener.nodeApi.state();
  const held = parsed.filter(({ names }) => lacking.size === 0 || !names.some((one) => lacking.has(one)));
  listener.bodies.keep(state, head, {
    skipped,
    parsed: held,
    checksum: lacking.size === 0 ? checksum : null,
  });
  const isWhole = topicCount - leftOut.length >= (state.namedSets.get(head.name)?.topics ?? 0);
  return noteLeftOut(listener, head, leftOut, isWhole);
}

/**
 * Records in the state which topics were rejected, for an alert. The registration succeeds even if that record is
 * refused, and the next registration proposes it again.
 */
function noteLeftOut(
  listener: RocketmqListenerView,
  { name, address }: RegistrationHeader,
  topics: readonly LeftOutTopic[],
  isWhole: boolean,
): NowOrLater<Result<null>> {
  const state = listener.nodeApi.state();
  const set = state.namedSets.get(name);
  if (set === undefined || topicAuthorOf(set) !== address) return TAKEN;
  const nowMs = listener.clock.now().monotonicMs;
  const leftOut = listener.leftOut.noteAfter(state, set, { leftOut: topics, isWhole }, nowMs);
  if (leftOut === undefined) return TAKEN;
  return propose(listener, { type: 'registration.noteLeftOut', name, leftOut }).then(() => TAKEN);
}
