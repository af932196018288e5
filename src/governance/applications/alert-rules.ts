/** The rules of the alerts to owners. Each compares one figure with one bound; `owner-alarms.ts` adds the timing. */
import type { OwnerAlertName } from '../../core/alerts/owner-alerts.ts';
import { type Cause, rateText } from '../../core/primitives/backlog-causes.ts';
import { type BrokerKind, KINDS } from '../../core/primitives/broker-kinds.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted, durationText } from '../../core/primitives/figure-text.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import type { Bounds } from '../../core/state/applications/application.ts';
import { causeText, drainMsOf, isStuck } from '../topics/flows/causes.ts';
import type { ConsumerLag } from '../topics/flows/commit-window.ts';
import { busiestOf, type Flow, type JoinedTopic } from '../topics/flows/join.ts';
import { FLOW_LIMITS } from '../topics/flows/limits.ts';
import { leastOf, mostOf, sumOf } from '../topics/flows/meter.ts';

export type Measured = {
  /** The alert is due while this is above the bound. Null if the samples do not tell. */
  readonly figure: number | null;
  /** How long samples must show the figure above the bound. */
  readonly confirmMs: number;
  /** The confirmation starts again when this changes. */
  readonly place?: string;
  /** There is a known reason for the figure, so the alert is not raised now. */
  readonly isExcused?: boolean;
  readonly message: (bound: number) => string;
  /** The cause that `message` names, if it names one. */
  readonly cause?: Cause;
};

export type Rule<Of> = {
  readonly name: OwnerAlertName;
  /** `limit` is the topic's rate limit. `zero` is for an alert that no class and no file switches off. */
  readonly bound: keyof Bounds | 'limit' | 'zero';
  readonly measure: (of: Of, nowMs: number, bound: number) => Measured;
};

const { brief, usual, unsettled } = FLOW_LIMITS.confirmMs;

const flowCommand = ({ cluster, topic, consumerGroup }: Flow): string =>
  commandLine('flows', [topic], { 'consumer-group': consumerGroup, cluster });

const explained = (flow: Flow): string => `Cause: ${causeText(flow)}. See: ${flowCommand(flow)}`;

/** Judges the backlog as of the consumer group's last commit, so that rare commits do not make an alert flap. */
const judgedLag = ({ queues }: Flow): ConsumerLag => ({
  backlog: sumOf(queues, (one) => (one.atCommit ?? one).backlog) ?? 0,
  oldestAgeMs: mostOf(queues, (one) => (one.atCommit ?? one).oldestAgeMs),
});

/** The timing of an alert about the size or age of a backlog. */
function backlogTiming(flow: Flow, nowMs: number): Pick<Measured, 'confirmMs' | 'isExcused'> {
  const drainMs = drainMsOf(flow.figures) ?? Infinity;
  const sinceDisturbedMs = nowMs - (flow.disturbedAtMs ?? -Infinity);
  const { cause } = flow.figures;
  // The first notification is the one that people read, so it waits a little for a cause that is about to change.
  const mayBeStuck = flow.queues.some((queue) => queue.stalledMs > 0 && !isStuck(queue));
  const isSettled = cause === 'stuck' || (!mayBeStuck && cause !== 'unknown' && drainMs > unsettled);
  return {
    confirmMs: isSettled ? usual : unsettled,
    isExcused: sinceDisturbedMs + drainMs <= FLOW_LIMITS.recoveryMs,
  };
}

/**
 * The rules about one flow, with the most informative alert first. A raised alert can suppress those of later rules:
 * see `isRedundant` in `owner-alarms.ts`.
 */
export const FLOW_RULES: readonly Rule<Flow>[] = [
  {
    name: 'consumptionStopped',
    bound: 'consumptionIdleMs',
    measure: (flow) => ({
      figure: flow.figures.backlog > 0 && flow.figures.consumedPerSecond === null ? null : flow.idleMs,
      confirmMs: flow.figures.cause === 'stuck' || flow.figures.cause === 'noReader' ? brief : unsettled,
      cause: flow.figures.cause,
      message: (bound) =>
        `Consumer group ${flow.consumerGroup} has acknowledged nothing of topic ${flow.topic} for ${durationText(flow.idleMs)}, with a backlog of ${counted(flow.figures.backlog, 'message')}; the alert's bound is ${durationText(bound)}. ${explained(flow)}`,
    }),
  },
  {
    name: 'backlogTooOld',
    bound: 'ageMs',
    measure: (flow, nowMs) => {
      const { backlog, oldestAgeMs } = judgedLag(flow);
      return {
        figure: flow.isPaused || backlog === 0 ? 0 : oldestAgeMs,
        ...backlogTiming(flow, nowMs),
        cause: flow.figures.cause,
        message: (bound) =>
          `The oldest message of topic ${flow.topic} that consumer group ${flow.consumerGroup} has not handled is ${durationText(oldestAgeMs ?? 0)} old; the alert's bound is ${durationText(bound)}. ${explained(flow)}`,
      };
    },
  },
  {
    name: 'backlogTooLarge',
    bound: 'backlog',
    measure: (flow, nowMs) => ({
      figure: flow.isPaused ? 0 : judgedLag(flow).backlog,
      ...backlogTiming(flow, nowMs),
      cause: flow.figures.cause,
      message: (bound) =>
        `Consumer group ${flow.consumerGroup} has a backlog of ${counted(flow.figures.backlog, 'message')} in topic ${flow.topic}; the alert's bound is ${bound}. ${explained(flow)}`,
    }),
  },
  // This rule comes last so that its alert suppresses no other. Stock clients keep reading without a grant, and may
  // still fall behind.
  {
    name: 'grantLost',
    bound: 'zero',
    measure: ({ lacksGrant, consumerGroup, topic }) => ({
      figure: lacksGrant ? 1 : 0,
      confirmMs: 0,
      message: () =>
        `The application of consumer group ${consumerGroup} has no grant to read topic ${topic}. The SDK and gateways deliver no message of that topic to the group. Stock clients are not stopped.`,
    }),
  },
];

/** All flows of one consumer group. */
export type GroupFlows = readonly [Flow, ...Flow[]];

function consumerGone(flows: GroupFlows): Measured {
  const [{ cluster, consumerGroup }] = flows;
  const goneMs = leastOf(flows, (flow) => flow.withoutMembersMs) ?? 0;
  const isPresent = flows.some(({ members, isPaused }) => isPaused || (members?.length ?? 0) > 0);
  const isKnown = flows.some((flow) => flow.hadMembers) && flows.every((flow) => flow.members !== null);
  const backlog = counted(sumOf(flows, ({ figures }) => figures.backlog) ?? 0, 'message');
  const deserted = flows.find(({ figures }) => figures.cause === 'noReader') ?? flows[0];
  return {
    figure: isPresent ? 0 : isKnown ? goneMs : null,
    confirmMs: brief,
    cause: deserted.figures.cause,
    message: (bound) =>
      `Consumer group ${consumerGroup} has had no member for ${durationText(goneMs)}; the alert's bound is ${durationText(bound)}. The group has a backlog of ${backlog}. Cause: ${causeText(deserted)}. Start its consumers, and then check: ${commandLine('flows', [], { 'consumer-group': consumerGroup, cluster })}`,
  };
}

const MEMBERS_NAMED = 5;

/**
 * `minMembers` is a lower bound, while alerts are raised above a bound. So the figure is Infinity if the group has too
 * few members, and 0 if it has enough. The confirmation time is long enough for a member to restart.
 */
function tooFewMembers(flows: GroupFlows, _nowMs: number, least: number): Measured {
  const [{ cluster, consumerGroup }] = flows;
  const names = [
    ...new Set(flows.flatMap(({ members }) => members?.map(({ member }) => member) ?? [])),
  ].sort();
  const count = names.length + (mostOf(flows, ({ namesakes }) => namesakes) ?? 0);
  const isKnown = flows.every(({ members }) => members !== null);
  const left = count === 0 ? '' : ` (${firstNames(names, MEMBERS_NAMED)})`;
  return {
    figure: count >= least || flows.some(({ isPaused }) => isPaused) ? 0 : isKnown ? Infinity : null,
    confirmMs: unsettled,
    message: () =>
      `Consumer group ${consumerGroup} has ${counted(count, 'member')}${left}, and should have at least ${least}. Start its missing consumers, and then check: ${commandLine('flows', [], { 'consumer-group': consumerGroup, cluster })}`,
  };
}

function deadLettersFound(flows: GroupFlows): Measured {
  const count = sumOf(flows, (flow) => flow.deadLetters) ?? 0;
  const { cluster, topic, consumerGroup } = flows.reduce((most, flow) =>
    flow.deadLetters > most.deadLetters ? flow : most,
  );
  return {
    figure: count,
    confirmMs: 0,
    message: (bound) =>
      `Consumer group ${consumerGroup} has ${counted(count, 'dead letter')}; the alert's bound is ${bound}. The group's handler failed at every attempt to process these messages. List them with: ${commandLine('topic dead-letters list', [topic, consumerGroup], { cluster })}`,
  };
}

export const GROUP_RULES: readonly Rule<GroupFlows>[] = [
  { name: 'consumerGone', bound: 'consumerGoneMs', measure: consumerGone },
  { name: 'tooFewMembers', bound: 'minMembers', measure: tooFewMembers },
  { name: 'deadLettersFound', bound: 'deadLetters', measure: deadLettersFound },
];

export type WatchedTopic = JoinedTopic & { readonly usualPerSecond: number | null };

const topicCommand = ({ cluster, topic }: JoinedTopic): string =>
  commandLine('flows', [topic], { rates: true, cluster });

const clientsCommand = ({ cluster }: JoinedTopic): string => commandLine('topic clients', [], { cluster });

/** `topic clients` knows only the producers that have a session, so the brokers have to be asked for the stock ones. */
function producersAdvice(topic: JoinedTopic): string {
  const ofSdk = `List the SDK's producers with \`${clientsCommand(topic)}\``;
  if (!KINDS[topic.kind].recordsProducers)
    return `${ofSdk}. A program that writes to Redis by itself appears only in its master's CLIENT LIST.`;
  const details = commandLine('topic show', [topic.topic], { details: true, cluster: topic.cluster });
  return `${ofSdk}, and the stock producers with: ${details}`;
}

function productionSurge(topic: WatchedTopic): Measured {
  const { writtenPerSecond: now, usualPerSecond: before } = topic;
  return {
    figure: now === null || before === null ? null : now >= FLOW_LIMITS.surge.ratio * before ? now : 0,
    confirmMs: brief,
    message: (bound) =>
      `Production in topic ${topic.topic} has surged from ${rateText(before)} to ${rateText(now)}; the alert's bound is ${rateText(bound)}. ${producersAdvice(topic)}`,
  };
}

export const isOverLimit = (perSecond: number, limit: number): boolean =>
  perSecond > FLOW_LIMITS.overLimitRatio * limit;

/** Producers that obey the rate limit send almost exactly at that rate, so such a rate counts as 0 and clears the alert. */
function productionOverLimit(topic: WatchedTopic, _nowMs: number, limit: number): Measured {
  const { writtenPerSecond: now } = topic;
  return {
    figure: now === null || isOverLimit(now, limit) ? now : 0,
    confirmMs: brief,
    message: () =>
      `Topic ${topic.topic} gets ${rateText(now)}; its rate limit is ${rateText(limit)}. ${producersAdvice(topic)}`,
  };
}

function queuesUnbalanced(topic: WatchedTopic): Measured {
  const { queues, hotKey } = topic;
  const busiest = busiestOf(queues);
  // Producers prefer the queues of their own IDC, so a difference between IDCs is intended, unless one key causes it.
  const others = queues.filter(
    (one) => one !== busiest && one.latestPerSecond !== null && (hotKey !== null || one.idc === busiest?.idc),
  );
  const most = busiest?.latestPerSecond ?? 0;
  const mean = sumOf(others, (one) => (one.latestPerSecond ?? 0) / others.length);
  const ratio = mean === null || most < FLOW_LIMITS.imbalancePerSecond ? 0 : most / mean;
  const place = `${busiest?.queue} on ${busiest?.group}`;
  // The alert does not quote the key, because alerts are replicated to the witness and sent to chat rooms.
  const why = (): string =>
    hotKey === null
      ? 'Producers probably use one key for most messages, or always choose this queue.'
      : "Most of that queue's new messages have one key, which the following command shows.";
  return {
    figure: busiest === undefined ? null : ratio,
    confirmMs: usual,
    place,
    message: (bound) =>
      `In topic ${topic.topic}, queue ${place} receives ${rateText(most)}, and the other queues ${rateText(mean)} on average; the alert's bound is ${bound} times that average. ${why()} See: ${topicCommand(topic)}`,
  };
}

const WHY_OVERDUE: Readonly<Record<BrokerKind, string>> = {
  streams: "The tier's leader has not moved the message to its queue",
  rocketmq: "The broker's timer for delayed messages is behind",
  kafka: "The broker's timer for delayed messages is behind",
};

export const TOPIC_RULES: readonly Rule<WatchedTopic>[] = [
  {
    name: 'productionStopped',
    bound: 'productionIdleMs',
    measure: (topic) => ({
      // Writes may be going to a master that cannot be sampled.
      figure: topic.writtenAtMs === null || topic.isIncomplete ? null : topic.idleMs,
      confirmMs: brief,
      message: (bound) =>
        `Nothing has been written to topic ${topic.topic} for ${durationText(topic.idleMs)}; the alert's bound is ${durationText(bound)}. Its masters answer, so check its producers: ${clientsCommand(topic)}`,
    }),
  },
  { name: 'productionSurge', bound: 'surgePerSecond', measure: productionSurge },
  { name: 'productionOverLimit', bound: 'limit', measure: productionOverLimit },
  { name: 'queuesUnbalanced', bound: 'imbalance', measure: queuesUnbalanced },
  {
    name: 'delayedOverdue',
    bound: 'overdueMs',
    measure: (topic) => ({
      figure: topic.overdueMs,
      confirmMs: brief,
      message: (bound) =>
        `A delayed message of topic ${topic.topic} is ${durationText(topic.overdueMs ?? 0)} overdue; the alert's bound is ${durationText(bound)}. ${WHY_OVERDUE[topic.kind]}. Check the masters with: ${commandLine('status', [], { cluster: topic.cluster })}`,
    }),
  },
];
