import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { must } from '../../../../src/core/primitives/assert.ts';
import { clusterName, groupKey, groupName, topicName } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { TRIMMING_LEVEL } from '../../../../src/core/state/earlier/stored-states.ts';
import { retentionOf } from '../../../../src/core/state/tier/topics.ts';
import {
  addGroup,
  addTopic,
  type CommandOf,
  declared,
  type Ledger,
  labelsOf,
  MAIN,
  ORDERS,
} from '../ledger.ts';

describe('topic add', () => {
  const STOCK = groupKey(MAIN, groupName('stock'));

  test('a topic is declared once, over groups of its own cluster', () => {
    const ledger = declared().accept(addTopic());
    assert.equal(ledger.store.topics.get('main/created')?.queues[0]?.readQueues, 4);
    ledger.refuse(addTopic(), 'duplicateName', 'topic.name');
    const queues = [
      { group: ORDERS, readQueues: 1, writeQueues: 1 },
      { group: STOCK, readQueues: 1, writeQueues: 1 },
    ];
    ledger.refuse(addTopic('paid', { queues }), 'unknownGroup', 'topic.queues.1.group');
    ledger.refuse(
      addTopic('paid', { cluster: clusterName('spare') }),
      'unknownGroup',
      'topic.queues.0.group',
    );
    ledger.accept(addGroup('stock', 9_000), addTopic('paid', { queues }));
    const twice = [...queues, ...queues];
    ledger.refuse(addTopic('sent', { queues: twice }), 'duplicateName', 'topic.queues.2.group');
  });

  test('queues are limited over all groups of a topic, read and write apart', () => {
    const ledger = declared().accept(addGroup('stock', 9_000));
    const queues = (one: number, other: number) => [
      { group: ORDERS, readQueues: one, writeQueues: 1 },
      { group: STOCK, readQueues: other, writeQueues: 1 },
    ];
    ledger.refuse(
      addTopic('paid', { queues: queues(LIMITS.queuesPerTopic, 1) }),
      'limitReached',
      'topic.queues',
    );
    ledger.accept(addTopic('paid', { queues: queues(LIMITS.queuesPerTopic - 1, 1) }));
    const wide = Array.from({ length: LIMITS.groupsPerTopic + 1 }, () => ({
      group: ORDERS,
      readQueues: 1,
      writeQueues: 1,
    }));
    ledger.refuse(addTopic('sent', { queues: wide }), 'limitReached', 'topic.queues');
  });

  test('labels, attributes and topics are limited', () => {
    const ledger = declared();
    const many = labelsOf(LIMITS.labelsPerObject + 1);
    ledger.refuse(addTopic('paid', { labels: many }), 'limitReached', 'topic.labels');
    ledger.refuse(addTopic('paid', { attributes: many }), 'limitReached', 'topic.attributes');
    ledger.accept(addTopic('paid', { labels: labelsOf(LIMITS.labelsPerObject) }));
    const { topic } = addTopic('filler');
    for (let number = 1; number < LIMITS.topics; number += 1) {
      ledger.store.topics.set(`main/${number}`, { ...topic, name: topicName(`${number}`) });
    }
    const result = ledger.apply(addTopic('one-more'));
    assert.ok(!result.ok && result.refusal.code === 'limitReached');
  });
});

describe('topic remove', () => {
  const remove = (cluster = MAIN): CommandOf<'topic.remove'> => ({
    type: 'topic.remove',
    cluster,
    name: topicName('created'),
  });

  test('a topic is removed from its own cluster, once', () => {
    const ledger = declared().accept(addTopic());
    ledger.refuse(remove(clusterName('spare')), 'unknownTopic', 'name');
    ledger.accept(remove());
    assert.equal(ledger.store.topics.size, 0);
    ledger.refuse(remove(), 'unknownTopic', 'name');
  });
});

describe('retention', () => {
  const change = {
    type: 'topic.set',
    cluster: MAIN,
    name: topicName('created'),
    by: 'ann',
    wallMs: 1,
  } as const;
  const retention = ({ store }: Ledger) => retentionOf(must(store.topics.get('main/created'), 'declared'));

  test('a change leaves alone what it does not name, and the history has what differs', () => {
    const ledger = declared().accept(addTopic('created', { retention: { maxAgeMs: 9, maxBytes: 7 } }));
    assert.deepEqual(retention(ledger), { keepAcknowledgedMs: 600_000, maxAgeMs: 9, maxBytes: 7 });
    ledger.accept({ ...change, retention: { keepAcknowledgedMs: 0, maxAgeMs: null } }, change);
    assert.deepEqual(retention(ledger), { keepAcknowledgedMs: 0, maxAgeMs: null, maxBytes: 7 });
    assert.deepEqual(
      ledger.store.changes.map(({ detail }) => detail),
      ['main/created: retention.keepAcknowledgedMs unset -> 0; retention.maxAgeMs 9 -> unset'],
    );
    ledger.refuse({ ...change, name: topicName('typo') }, 'unknownTopic', 'topic');
    ledger.refuse({ ...change, labels: labelsOf(LIMITS.labelsPerObject + 1) }, 'limitReached', 'labels');
  });

  test('the command that starts trimming can keep the messages of all topics, and no later one', () => {
    const raise = { type: 'tier.raiseLevel', level: TRIMMING_LEVEL } as const;
    const keeping = { ...raise, keepAcknowledgedMs: 5 };
    const ledger = declared().accept(addTopic(), keeping, keeping);
    assert.equal(retention(ledger).keepAcknowledgedMs, 5);
    ledger.refuse({ ...raise, keepAcknowledgedMs: 6 }, 'invalidRequest', 'keepAcknowledgedMs');
  });
});
