/** The reference of alerts is ordered by who has to act. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alertsPage } from '../../deploy/manual/alerts-page.ts';
import { ALERTS, SEVERITIES } from '../../src/core/alerts/catalogue.ts';

const page = alertsPage();

const sections = page
  .split(/^## /m)
  .slice(1)
  .map((text) => ({
    heading: text.slice(0, text.indexOf('\n')),
    rows: [...text.matchAll(/^\| `(\w+)` \| (\w+) \|/gm)].map(([, name, severity]) => ({ name, severity })),
  }));

const headingsOf = (name: string): string[] =>
  sections.filter(({ rows }) => rows.some((row) => row.name === name)).map(({ heading }) => heading);

test('each alert is listed for everybody who has to act on it', () => {
  for (const name of Object.keys(ALERTS)) assert.notDeepEqual(headingsOf(name), [], name);
  assert.deepEqual(headingsOf('shortage'), ['Redis operators', 'RocketMQ operators']);
  assert.deepEqual(headingsOf('messagesDropped'), ['Operators of any broker', 'Application teams']);
  assert.deepEqual(headingsOf('backlogTooOld'), ['Application teams']);
  assert.deepEqual(headingsOf('approvalRequested'), ['Operators of the tier']);
});

test('each section begins with its critical alerts', () => {
  for (const { heading, rows } of sections) {
    const ordered = SEVERITIES.flatMap((severity) => rows.filter((row) => row.severity === severity));
    assert.deepEqual(rows, ordered, heading);
  }
});

test('the anchors of the released page still exist', () => {
  const released = [
    'idcs',
    'nodes',
    'redis-groups',
    'redis-servers',
    'rocketmq-broker-sets',
    'topics',
    'consumer-groups',
    'applications',
  ];
  for (const anchor of released) assert.ok(page.includes(`<a id="${anchor}">`), anchor);
});
