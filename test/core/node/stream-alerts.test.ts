/** The alert `undeclaredStreams` when its topic is declared before the worker has learnt of that. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StreamAlert } from '../../../src/core/leader/session-requests.ts';
import { clusterName, topicName } from '../../../src/core/primitives/identifiers.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { placeholderTopic } from '../../../src/governance/brokers/streams/undeclared.ts';
import { adoptedGroup, type GroupTier, KEY } from '../failover/redis/adopted-group.ts';

const REFUNDS = topicName('refunds');

const ADD_REFUNDS = {
  type: 'topic.add',
  topic: {
    ...placeholderTopic(clusterName('main'), REFUNDS),
    queues: [{ group: KEY, readQueues: 1, writeQueues: 1 }],
  },
} as const;

const DECLARATIONS: Readonly<Record<string, Command>> = {
  'topic add': ADD_REFUNDS,
  apply: { type: 'application.transaction', commands: [ADD_REFUNDS] },
};

/** The alert of a worker whose copy of the state lacks the topic. */
const alertAbout = (name: string): StreamAlert => ({
  name: 'undeclaredStreams',
  subject: { kind: 'topic', group: KEY, topic: name },
  undeclaredTopic: topicName(name),
  message: '',
});

const report = (group: GroupTier, alerts: readonly StreamAlert[]): void =>
  assert.ok(group.ask({ type: 'streamAlerts', group: KEY, alerts }).ok);

const alertedTopics = ({ tier, leader }: GroupTier): (string | undefined)[] =>
  tier
    .loop(leader)
    .alerts()
    .map(({ subject }) => subject.topic)
    .sort();

for (const [name, command] of Object.entries(DECLARATIONS))
  test(`${name} clears the alert of its topic, and a late report does not raise it again`, () => {
    const group = adoptedGroup();
    const alerts = [alertAbout('other'), alertAbout(REFUNDS)];
    report(group, alerts);
    assert.deepEqual(alertedTopics(group), ['other', 'refunds']);
    assert.ok(group.ask({ type: 'propose', command }).ok);
    assert.deepEqual(alertedTopics(group), ['other']);
    report(group, alerts);
    assert.deepEqual(alertedTopics(group), ['other']);
  });

test('a worker that knows the topic raises the alert for further queues', () => {
  const group = adoptedGroup();
  assert.ok(group.ask({ type: 'propose', command: ADD_REFUNDS }).ok);
  report(group, [{ ...alertAbout(REFUNDS), undeclaredTopic: undefined }]);
  assert.deepEqual(alertedTopics(group), ['refunds']);
});
