/**
 * Works on a topic's Streams when the topic moves to or from another kind of broker. It also sets the route fence,
 * which stops the SDK's writes to a topic.
 */
import { z } from 'zod';
import { must } from '../../../../core/primitives/assert.ts';
import { commandFor } from '../../../../core/primitives/command-line.ts';
import type { GroupKey } from '../../../../core/primitives/identifiers.ts';
import { clusterName, topicName } from '../../../../core/primitives/identifiers.ts';
import { isSameLayout } from '../../../../core/primitives/queue-counts.ts';
import type { Result } from '../../../../core/primitives/refusal.ts';
import { accepted, refused } from '../../../../core/primitives/refusal.ts';
import type { Topic } from '../../../../core/state/state.ts';
import { delayedKey } from '../../../../core/streams/delayed.ts';
import { HIGHEST_ENTRY_ID } from '../../../../core/streams/entry-ids.ts';
import { ROUTE_TRUSTED_MS } from '../../../../core/streams/queue-changes.ts';
import { TRIM_SCRIPT } from '../../../../core/streams/trimming.ts';
import type { Closing, ClosingCheck, WritableOutcome } from '../../../topics/closings.ts';
import type { Remainder, Side } from '../../../topics/sides.ts';
import type { BrokerHost } from '../../host.ts';
import { consumerGroupsOn } from '../catalog.ts';
import { allOf, type MasterSession, script, textReply } from '../master-session.ts';
import { trimReply } from '../retention.ts';
import { openMaster } from '../sample.ts';
import { placeholderTopic } from '../undeclared.ts';
import { isSealed, seal } from './cuts.ts';
import { createGroups } from './phases.ts';
import type { SessionOf, SurveyedMaster } from './survey.ts';
import { mastersOf, obstaclesOf, streamKeysOn, surveyOf } from './survey.ts';

const SCANNED_AT_ONCE = 1_000;
const TRIMS_IN_A_ROUND = 100;

async function hasDelayed(session: MasterSession, { cluster, name }: Topic): Promise<Result<boolean>> {
  const reply = z.tuple([textReply, z.array(z.unknown())]);
  let cursor = '0';
  do {
    const page = await session.ask(
      ['ZSCAN', delayedKey(cluster), cursor, 'MATCH', `*{${name}}*`, 'COUNT', String(SCANNED_AT_ONCE)],
      reply,
    );
    if (!page.ok || page.value[1].length > 0) return page.ok ? accepted(true) : page;
    [cursor] = page.value;
  } while (cursor !== '0');
  return accepted(false);
}

/**
 * Refuses if a consumer group reads the Streams without being declared with the topic, because the move would leave
 * that group behind.
 */
function checkDeclared({ cluster, topic, readers }: Side, masters: readonly SurveyedMaster[]): Result<null> {
  const name = consumerGroupsOn(masters.flatMap(({ streams }) => streams)).find(
    (one) => !readers.includes(one),
  );
  if (name === undefined) return accepted(null);
  const command = commandFor({ cluster, name }, 'consumer-group set', { topic });
  return refused(
    'unknownConsumerGroup',
    `${name} reads the topic, but is not declared with it. Run this, with --topic for each of its other topics too: ${command}`,
  );
}

/**
 * Returns the topic with only this side's queues. In a move, the route tells each consumer group when it may read the
 * new side, so no cut (the position between old and new messages) is stored in Redis.
 */
const topicOf = ({ cluster, topic, queues }: Side): Topic => ({
  ...placeholderTopic(clusterName(cluster), topicName(topic)),
  queues,
});

async function atMasters<Value>(
  { node, brokers }: BrokerHost,
  side: Side,
  work: (masters: SurveyedMaster[], sessionOf: SessionOf, tierId: string) => Promise<Result<Value>>,
): Promise<Result<Value>> {
  const sessions = new Map<GroupKey, MasterSession>();
  let tierId = '';
  try {
    for (const { group } of side.queues) {
      const task = await node.streamsTask(group, []);
      if (!task.ok) return task;
      tierId = task.value.state.tierId ?? '';
      const opened = await openMaster(brokers, group, task.value);
      if (!opened.ok) return opened;
      sessions.set(group, opened.value.session);
      const looked = await opened.value.session.look({ createsKeys: true });
      if (!looked.ok) return looked;
    }
    const sessionOf: SessionOf = async (key) =>
      accepted(must(sessions.get(key), 'every group has been dialled'));
    const masters = await mastersOf(topicOf(side), sessionOf);
    return masters.ok ? await work(masters.value, sessionOf, tierId) : masters;
  } finally {
    for (const session of sessions.values()) session.close();
  }
}

/** Producers and consumers create Streams themselves, so there is nothing to provision unless the topic is moving. */
export async function provision(host: BrokerHost, side: Side): Promise<Result<unknown>> {
  const { change, queues, readers } = side;
  if (change === undefined) return accepted(null);
  return atMasters(host, side, async (masters) =>
    isSameLayout(queues, change.to)
      ? allOf(
          masters.map((master) =>
            createGroups(master, streamKeysOn(topicOf(side), master.session.group.key), readers),
          ),
        )
      : checkDeclared(side, masters),
  );
}

/**
 * Sets the route fence on each master, and returns whether one lacked it. With `isRepeated`, a fence that is set is not
 * written again, and the slaves' copies of it are not awaited.
 */
const close = (host: BrokerHost, side: Side, isRepeated: boolean): Promise<Result<boolean>> =>
  atMasters(host, side, async (masters, _, tierId) => {
    const revision = { tierId, index: side.closedAtIndex };
    const found = await allOf(masters.map(({ session }) => isSealed(session, topicOf(side), revision)));
    if (!found.ok) return found;
    const wasOpen = found.value.includes(false);
    if (isRepeated && !wasOpen) return accepted(false);
    const sealed = await allOf(
      masters.map(({ session }) => seal(session, topicOf(side), revision, { isCut: false })),
    );
    return sealed.ok ? accepted(wasOpen) : sealed;
  });

/** Reopening needs no work, because the fence refuses only SDK producers whose route is older than the closing. */
export async function setWritable(
  host: BrokerHost,
  side: Side,
  isWritable: boolean,
): Promise<Result<WritableOutcome>> {
  if (isWritable) return accepted({});
  const wasOpen = await close(host, side, false);
  return wasOpen.ok ? accepted({ wasOpen: wasOpen.value }) : wasOpen;
}

export async function keepClosed(host: BrokerHost, { side }: Closing): Promise<Result<ClosingCheck>> {
  const wasOpen = await close(host, side, true);
  return wasOpen.ok ? accepted({ found: wasOpen.value ? 'open' : 'closed' }) : wasOpen;
}

export const remainder = (host: BrokerHost, side: Side): Promise<Result<Remainder>> =>
  atMasters(host, side, async (masters, sessionOf) => {
    const topic = { ...topicOf(side), change: must(side.change, 'only a moving topic leaves a side') };
    const delayed = await allOf(masters.map(({ session }) => hasDelayed(session, topic)));
    if (!delayed.ok) return delayed;
    const survey = await surveyOf(topic, side.readers, sessionOf);
    if (!survey.ok) return survey;
    const ofDelays = delayed.value.includes(true)
      ? ['delayed messages for the old queues are not due yet']
      : [];
    return accepted({
      unfinished: survey.value.queues.flatMap(({ unfinished }) => unfinished),
      obstacles: [...obstaclesOf(topic, survey.value), ...ofDelays],
      // A producer of an unordered topic does not check the route fence, and trusts its cached route for some seconds.
      // So late writes may still arrive.
      settleMs: side.isOrdered ? 0 : 2 * ROUTE_TRUSTED_MS,
      closeDelayMs: 0,
    });
  });

/** One run of the script removes a bounded number of entries, so a long Stream needs several. */
async function empty(session: MasterSession, key: string, readers: readonly string[]): Promise<Result<null>> {
  const command = script(TRIM_SCRIPT, [key], [HIGHEST_ENTRY_ID, ...readers]);
  for (let runs = 0; runs < TRIMS_IN_A_ROUND; runs += 1) {
    const trimmed = await session.ask(command, trimReply);
    if (!trimmed.ok) return trimmed;
    const [, isMoreDue] = trimmed.value;
    if (!isMoreDue) return accepted(null);
  }
  return refused('busy', 'the handled messages of the old queues are being deleted');
}

export const release = (host: BrokerHost, side: Side): Promise<Result<unknown>> =>
  atMasters(host, side, (masters) =>
    allOf(
      masters.flatMap(({ session, streams }) => streams.map(({ key }) => empty(session, key, side.readers))),
    ),
  );
