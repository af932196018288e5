import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { WEEK_MS } from '../../../../src/core/primitives/finding-kinds.ts';
import { byOwner, topicFindings } from '../../../../src/governance/applications/report/findings.ts';
import type { TopicActivity } from '../../../../src/governance/topics/flows/views.ts';
import { APPLICATIONS } from './fixture.ts';

const BUSY = {
  kind: 'streams',
  writtenMsAgo: 5,
  readMsAgo: 5,
  watchedForMs: 3_600_000,
  meanBytes: 200,
} as const;
const findingsOf = (topic: string, changes: Partial<TopicActivity>) =>
  topicFindings({ cluster: 'default', topic, ...BUSY, ...changes }, APPLICATIONS, 0, 600_000);
const kindsOf = (changes: Partial<TopicActivity>) => findingsOf('orders', changes).map(({ kind }) => kind);

describe('findings about a topic', () => {
  it('are none while small messages are written and read', () => assert.deepEqual(kindsOf({}), []));

  it('name messages over 10 KB on average', () => {
    assert.deepEqual(kindsOf({ meanBytes: 10_240 }), []);
    assert.deepEqual(kindsOf({ meanBytes: 10_241 }), ['largeMessages']);
  });

  it('name a topic that nobody reads or writes, but not right after a start', () => {
    assert.deepEqual(kindsOf({ readMsAgo: null }), ['unreadTopic']);
    assert.deepEqual(kindsOf({ writtenMsAgo: null, readMsAgo: null }), ['unusedTopic']);
    assert.deepEqual(kindsOf({ writtenMsAgo: WEEK_MS + 1, watchedForMs: 2 * WEEK_MS }), ['unusedTopic']);
    assert.deepEqual(kindsOf({ writtenMsAgo: null, readMsAgo: null, watchedForMs: 60_000 }), []);
  });
});

describe('the report by owner', () => {
  const findings = [
    ...findingsOf('stray', { meanBytes: 90_000 }),
    ...findingsOf('orders', { meanBytes: 20_000 }),
    ...findingsOf('clicks', { readMsAgo: null }),
  ];

  it('sorts by the kind of finding, then by class', () => {
    const { owners } = byOwner(findings, {});
    assert.deepEqual(
      owners.map(({ owner }) => owner),
      ['analytics', 'checkout', null],
    );
    assert.deepEqual(owners[0]?.contacts, ['analytics@example.com']);
  });

  it('filters by owner, business line and cluster', () => {
    const ownersOf = (filter: object) => byOwner(findings, filter).owners.map(({ owner }) => owner);
    assert.deepEqual(ownersOf({ owner: 'checkout' }), ['checkout']);
    assert.deepEqual(ownersOf({ businessLine: 'retail' }), ['analytics', 'checkout']);
    assert.deepEqual(ownersOf({ cluster: 'other' }), []);
  });
});
