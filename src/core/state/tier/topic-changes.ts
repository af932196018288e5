/**
 * A change of a topic's queues on Streams. The topic lists its old and its new queues for reading until the change ends.
 * `governance/brokers/streams/changes` does the work of each phase at the leader, and proposes the next one. For a move to or from an
 * external cluster, `governance/worker/changes/move.ts` does.
 */
import { z } from 'zod';
import { unreachable } from '../../primitives/assert.ts';
import { commandFor } from '../../primitives/command-line.ts';
import { countsOn, groupsOf, haveSame, isSameLayout, layoutText } from '../../primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { hadNoRecounts } from '../earlier/rules.ts';
import { isManagedRedis, topicKey } from '../queries.ts';
import {
  type MetadataState,
  type MutableMetadata,
  type QueueChange,
  queueLayoutSchema,
  type Topic,
} from '../state.ts';
import {
  clusterNameSchema,
  countSchema,
  detailSchema,
  type Replicated,
  textSchema,
  topicNameSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { checkExternal, externalsOf } from './external-clusters.ts';
import { withFormerQueues } from './former-queues.ts';
import { addChange } from './history.ts';
import { afterEarlyAbort, afterMove } from './left-clusters.ts';
import { checkQueues } from './topics.ts';

/**
 * Whether the change sends keys of an ordered topic to other queues, so that consumers must finish the old
 * queues first.
 */
export const needsCut = (
  { order }: Pick<Topic, 'order'>,
  { from, to }: Pick<QueueChange, 'from' | 'to'>,
): boolean => order && !haveSame('writeQueues', from, to);

/** The queues that producers write to once the current phase allows writes. */
export const declaredQueuesOf = ({ queues, change }: Topic): Topic['queues'] =>
  change === undefined ? queues : change.phase === 'draining' ? change.to : change.from;

export function withChange(topic: Topic, change: QueueChange): Topic {
  const { from, to, phase } = change;
  const written = { preparing: from, sealing: [], draining: to }[phase];
  const queues = groupsOf(from, to).map((group) => ({
    group,
    readQueues: Math.max(countsOn(from, group).readQueues, countsOn(to, group).readQueues),
    writeQueues: countsOn(written, group).writeQueues,
  }));
  return { ...topic, queues, change };
}

/**
 * Restarts a change after a restore. The lost tier's log indexes mean nothing here, and the masters may have
 * progressed since the backup.
 */
export const withChangeBegunAnew = (topic: Topic): Topic =>
  topic.change === undefined
    ? topic
    : withChange(topic, {
        ...topic.change,
        phase: 'preparing',
        sinceIndex: 0,
        abort: undefined,
        passed: undefined,
      });

const withoutChange = ({ change: _, ...topic }: Topic, queues: Topic['queues']): Topic => ({
  ...topic,
  queues,
});

/** What holds if either side of a change is an external cluster. */
function checkMove(state: MetadataState, topic: Topic, { from, to, isUnsafe }: QueueChange): Result<null> {
  const [[source], [target]] = [externalsOf(state, from), externalsOf(state, to)];
  const invalid = (why: string) => refused('invalidRequest', why, { field: 'queues' });
  if (source === undefined && target === undefined)
    return isUnsafe
      ? invalid(
          'Only a move to or from an external cluster can be unsafe. Broker groups fail over by themselves.',
        )
      : accepted(null);
  if (source === target)
    return invalid(`The queues of a topic on ${source} are fixed. Move it elsewhere to change their number.`);
  if (
    [source, target].every(
      (key) => key !== undefined && state.externalClusters.get(key)?.brokerSet !== undefined,
    )
  )
    return invalid(
      "A topic's name is the same on all RocketMQ broker sets of a tier, so it cannot be on two at once. Move it by way of Streams or Kafka.",
    );
  return checkExternal(state, topic, to);
}

/**
 * Whether the request only declares another number of queues on the same external cluster. pollux changes no queue there, so
 * the caller has to check that the brokers hold this number.
 */
export function isRecount(state: MetadataState, { queues, change }: Topic, to: Topic['queues']): boolean {
  const [source] = externalsOf(state, queues);
  const isSameCluster = source !== undefined && source === to[0]?.group;
  return isSameCluster && change === undefined && !hadNoRecounts(state);
}

/** The topic in the first phase of a change, or why it cannot begin. The preview of a change calls this too. */
export function beginningOf(
  state: MetadataState,
  topic: Topic,
  to: Topic['queues'],
  isUnsafe = false,
): Result<Topic> {
  // The old side has failed during a move, and the operator stops waiting for it.
  if (
    isUnsafe &&
    topic.change !== undefined &&
    isSameLayout(topic.change.to, to) &&
    externalsOf(state, topic.queues).length > 0
  )
    return accepted({ ...topic, change: { ...topic.change, isUnsafe } });
  if (topic.change !== undefined)
    return refused(
      'busy',
      `The queues of ${topic.name} are being changed already. \`${commandFor(topic, 'topic show')}\` says what that waits for, and \`${commandFor(topic, 'topic abort')}\` takes it back.`,
    );
  if (isRecount(state, topic, to)) {
    const checked = checkExternal(state, topic, to);
    return checked.ok ? accepted({ ...topic, queues: to }) : checked;
  }
  // A topic may have been declared with write queues that nobody reads. Their messages have to be read too.
  const from = topic.queues.map((one) => ({ ...one, readQueues: Math.max(one.readQueues, one.writeQueues) }));
  const change = {
    from,
    to,
    phase: 'preparing',
    sinceIndex: state.appliedIndex,
    ...(isUnsafe && { isUnsafe }),
  } as const;
  const begun = withChange(topic, change);
  const checked = checkQueues(state, begun);
  if (!checked.ok) return { ok: false, refusal: { ...checked.refusal, field: 'queues' } };
  const move = checkMove(state, topic, change);
  if (!move.ok) return move;
  const unmanaged = groupsOf(from, to).find(
    (key) => !isManagedRedis(state, key) && !state.externalClusters.has(key),
  );
  return unmanaged === undefined
    ? accepted(begun)
    : refused(
        'invalidRequest',
        `pollux cannot tell when the queues on ${unmanaged} are read: it manages no Redis servers there.`,
      );
}

const ofTopic = { cluster: clusterNameSchema, name: topicNameSchema };
const author = { by: textSchema, wallMs: wallMsSchema };
type Named = Pick<Topic, 'cluster' | 'name'>;

function requireTopic(state: MetadataState, { cluster, name }: Named): Result<Topic> {
  const topic = state.topics.get(topicKey(cluster, name));
  return topic === undefined
    ? refused('unknownTopic', `No topic ${topicKey(cluster, name)} is declared.`, { field: 'topic' })
    : accepted(topic);
}

function save(store: MutableMetadata, topic: Topic): Result<null> {
  store.topics.set(topicKey(topic.cluster, topic.name), topic);
  return accepted(null);
}

function record(
  store: MutableMetadata,
  command: Named & { readonly by: string; readonly wallMs: number },
  what: string,
): void {
  const { cluster, name, by, wallMs } = command;
  addChange(store, {
    scope: { kind: 'all' },
    change: 'topicSet',
    by,
    detail: `${topicKey(cluster, name)}: ${what}`,
    wallMs,
  });
}

const beginSchema = z.strictObject({
  type: z.literal('queueChange.begin'),
  ...ofTopic,
  to: queueLayoutSchema,
  isUnsafe: z.boolean().optional(),
  ...author,
});

function begin(store: MutableMetadata, command: Replicated<typeof beginSchema>): Result<null> {
  const found = requireTopic(store, command);
  if (!found.ok) return found;
  const begun = beginningOf(store, found.value, command.to, command.isUnsafe);
  if (!begun.ok) return begun;
  record(
    store,
    command,
    `queues change from ${layoutText(found.value.queues)} to ${layoutText(command.to)}${command.isUnsafe ? ', unsafely' : ''}`,
  );
  return save(store, begun.value);
}

/**
 * Aborts a change. If producers have already switched, the new queues hold messages, so the leader runs the
 * change in reverse.
 */
const abortSchema = z.strictObject({ type: z.literal('queueChange.abort'), ...ofTopic, ...author });

function abort(store: MutableMetadata, command: Replicated<typeof abortSchema>): Result<null> {
  const found = requireTopic(store, command);
  if (!found.ok) return found;
  const topic = found.value;
  const { change } = topic;
  if (change === undefined)
    return refused('invalidRequest', `No change of the queues of ${topic.name} is under way.`, {
      field: 'topic',
    });
  if (change.abort !== undefined) return accepted(null);
  record(store, command, `the change of its queues is aborted, back to ${layoutText(change.from)}`);
  return save(
    store,
    change.phase === 'draining'
      ? withChange(topic, { ...change, abort: 'requested' })
      : withoutChange(afterEarlyAbort(topic, change), change.from),
  );
}

/** Starts the next phase. `sinceIndex` identifies the finished one, so a former leader's late proposal is refused. */
const advanceSchema = z.strictObject({
  type: z.literal('queueChange.advance'),
  ...ofTopic,
  sinceIndex: countSchema,
  to: z.enum(['preparing', 'sealing', 'draining', 'reversed', 'finished']),
  wallMs: wallMsSchema,
});
export type NextTopicChangePhase = Replicated<typeof advanceSchema>['to'];

function advance(store: MutableMetadata, command: Replicated<typeof advanceSchema>): Result<null> {
  const found = requireTopic(store, command);
  if (!found.ok) return found;
  const topic = found.value;
  const { change } = topic;
  if (
    change?.sinceIndex !== command.sinceIndex ||
    (command.to === 'finished' && change.abort === 'requested')
  )
    return refused('stale', `The change of the queues of ${topic.name} is no longer in that phase.`);
  const sinceIndex = store.appliedIndex;
  switch (command.to) {
    case 'preparing':
    case 'sealing':
    case 'draining':
      return save(
        store,
        withChange(topic, {
          ...change,
          phase: command.to,
          sinceIndex,
          ...(change.waitsFor && { waitsFor: [] }),
        }),
      );
    case 'reversed':
      return save(
        store,
        withChange(topic, {
          from: change.to,
          to: change.from,
          phase: 'preparing',
          sinceIndex,
          abort: 'returning',
        }),
      );
    case 'finished': {
      record(store, { ...command, by: 'pollux' }, `queues are now ${layoutText(change.to)}`);
      const changed = withFormerQueues(store, afterMove(store, topic, change), change, command.wallMs);
      return save(store, withoutChange(changed, change.to));
    }
    default:
      return unreachable(command.to);
  }
}

/** Records how far a move to or from an external cluster has come within its phase. */
const noteSchema = z.strictObject({
  type: z.literal('queueChange.note'),
  ...ofTopic,
  sinceIndex: countSchema,
  passed: z.array(z.string()),
  waitsFor: z.array(detailSchema),
});

function note(store: MutableMetadata, command: Replicated<typeof noteSchema>): Result<null> {
  const { sinceIndex, passed, waitsFor } = command;
  const found = requireTopic(store, command);
  if (!found.ok) return found;
  const { change } = found.value;
  return change?.sinceIndex === sinceIndex
    ? save(store, { ...found.value, change: { ...change, passed, waitsFor } })
    : refused('stale', `The change of the queues of ${command.name} is no longer in that phase.`);
}

export const QUEUE_CHANGE_COMMANDS = [
  commandRule(beginSchema, begin, 'routes'),
  commandRule(abortSchema, abort, 'routes'),
  commandRule(advanceSchema, advance, 'routes'),
  commandRule(noteSchema, note, 'routes'),
] as const;
