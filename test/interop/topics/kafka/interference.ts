/** What the tier does when other programs change a topic's ACLs and settings, or write what it cannot read. */
import assert from 'node:assert/strict';
import { DECOMPRESSION_LIMITS } from '../../../../src/core/primitives/decompression-limits.ts';
import { eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import { PLACES } from '../ground.ts';
import { deleteDenials, deleteSizeLimit, sendAsSuperUser } from './other-programs.ts';
import type { Cases, Stage } from './stage.ts';

async function opensOnlyOwnDenial({ ground, topic, java, ownerHears }: Stage): Promise<void> {
  await ground.pollux(`topic stop-writes ${topic} --for 10m`);
  await deleteDenials(ground.kafka, topic, 'User:closed-by-pollux');
  await ground.pollux(`topic resume-writes ${topic}`);
  await java('send-as-app', 'resumed');

  await java('deny', '* topic Write');
  await eventually("the administrator's denial holds", () =>
    java('send-as-app', 'denied').then(
      () => false,
      () => true,
    ),
  );
  await assert.rejects(ground.pollux(`topic resume-writes ${topic}`), /still closed.*an ACL on/s);
  await ownerHears('topicNotOpen', /no record of creating that ACL/);
}

async function staysClosedAfterMove({ ground, topic, java, ownerHears, alert }: Stage): Promise<void> {
  await ground.pollux(`topic move ${topic} --to ${PLACES.streams}`);
  assert.equal(await alert('topicNotClosed'), undefined);
  await deleteDenials(ground.kafka, topic);
  await deleteSizeLimit(ground.kafka, topic);
  await ownerHears('topicNotClosed', /has moved away.*closed it again/);
  await assert.rejects(java('send-as-app', 'forgotten'), /TopicAuthorizationException/);
  await java('delete');
  await eventually('the deletion ends the alert', async () => (await alert('topicNotClosed')) === undefined);
}

async function passesLargeBatch({ ground, admin, topic, java, flowIs, find }: Stage): Promise<void> {
  const value = Buffer.alloc(DECOMPRESSION_LIMITS.kafkaBatchBytes / 64);
  await sendAsSuperUser(ground.kafka, Array(65).fill({ topic, value }));
  await java('send', 'small');
  await flowIs('the backlog counts the batch', /^66 /);
  const flow = taken(await admin.call('flowGet', { query: { topic, consumerGroup: topic } }), 'the flow');
  assert.equal(typeof flow.oldestAgeMs, 'number');
  const { keys, notes } = await find({ text: 'small' });
  assert.deepEqual(keys, ['small']);
  assert.match(notes, /does not read the batch at offsets 0 to 64/);
  const tail = async (body: object) =>
    taken(await admin.call('messageTail', { parameters: { topic }, body }), 'the tail');
  const { problems, next } = await tail({ last: 10 });
  assert.match(String(problems[0]?.message), /offsets 0 to 64/);
  assert.equal((await tail({ after: next })).messages[0]?.key, 'small');
}

export const INTERFERENCE_CASES: Cases = {
  unmarked: [
    "a denial without its mark is removed, and an administrator's is reported",
    1,
    opensOnlyOwnDenial,
  ],
  reopened: ['the old topic of a move is closed again, until it is deleted', 1, staysClosedAfterMove],
  inflated: [
    'a batch that is too large counts as backlog, and a search and a tail pass it',
    1,
    passesLargeBatch,
  ],
};
