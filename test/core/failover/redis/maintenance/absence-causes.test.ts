import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  diagnoseLink,
  diagnoseProbe,
} from '../../../../../src/core/failover/redis/maintenance/absence-causes.ts';
import type { LinkReading } from '../../../../../src/core/failover/redis/maintenance/absence-state.ts';
import { NO_FINDINGS, withReading } from '../../../../../src/core/failover/redis/maintenance/link-repair.ts';
import { must } from '../../../../../src/core/primitives/assert.ts';
import { addressOf, B1, group, M, report } from '../../../promotion/group-fixture.ts';

const MEGABYTE = 2 ** 20;
const QUIET: LinkReading = {
  atMs: 0,
  timeoutSeconds: 60,
  cannotSave: false,
  receivedBytes: 0,
  snapshotIdleSeconds: 0,
  login: 'valid',
  connectionId: null,
  servesSnapshot: false,
  fullResyncs: 1,
  offset: 0n,
  clients: 5,
  maxClients: 100,
  rejectedConnections: 0,
  backlogBytes: MEGABYTE,
  outputLimit: { hardBytes: 256 * MEGABYTE, softBytes: 64 * MEGABYTE, softSeconds: 60 },
};

type Readings = readonly Partial<LinkReading>[];

function diagnosis(readings: Readings, cameUp = false): string {
  const findings = readings.reduce(
    (found, one) => withReading(found, { ...QUIET, ...one }, false),
    NO_FINDINGS,
  );
  const follows = { address: addressOf(M), linkUp: false, syncing: false, lastReceivedSecondsAgo: -1 };
  const master = must(group().replicas[0], 'a master');
  const { cause, advice } = diagnoseLink(group(), report(B1, 0n, { follows }), master, {
    ...findings,
    cameUp,
  });
  return `${cause}: ${advice}`;
}

const BEGUN = { connectionId: 7, servesSnapshot: true };
const twice = (seconds: number, megabytes: number, cannotSave = false): Readings => [
  BEGUN,
  {
    ...BEGUN,
    connectionId: 8,
    fullResyncs: 2,
    atMs: seconds * 1_000,
    offset: BigInt(megabytes * MEGABYTE),
    cannotSave,
  },
];

const CASES: readonly (readonly [string, Readings, RegExp])[] = [
  ['nothing was read', [], /^linkDown/],
  ['it never arrives', [{}, {}], /^upstreamUnreachable/],
  ['only another slave resyncs', [{}, { fullResyncs: 2 }, { fullResyncs: 3 }], /^upstreamUnreachable/],
  ['its user was changed', [{ login: 'changed' }], /^loginRefused/],
  ['all places are taken', [{ clients: 100 }], /^upstreamFull.*--set maxclients=200 --cluster main$/],
  ['connections are turned away', [{}, { rejectedConnections: 3 }], /^upstreamFull/],
  [
    'one long resync beside those of others',
    [BEGUN, { ...BEGUN, fullResyncs: 9, atMs: 600_000 }],
    /^resyncing/,
  ],
  ['the hard limit is reached', twice(20, 250), /^outputBuffer.*gives up at 256mb.*replica 1024mb 0 0/],
  ['the soft limit is reached', twice(90, 100), /^outputBuffer.*gives up at 64mb/],
  ['attempts last as long as the timeout', twice(61, 1), /^replTimeout.*repl-timeout=244/],
  ['the upstream cannot save', twice(2, 1, true), /^snapshotNotMade/],
  ['attempts end early', twice(2, 100), /^snapshotNotLoaded/],
];

for (const [name, readings, expected] of CASES)
  test(`the cause of a missing link: ${name}`, () => assert.match(diagnosis(readings), expected));

test('a link that came up and needs another snapshot points to the backlog', () => {
  assert.match(diagnosis(twice(5, 8), true), /^backlog.*repl-backlog-size=32mb/);
});

test('a server that answers with an error is not called silent', () => {
  const full = diagnoseProbe({
    kind: 'answeredError',
    answerMs: 1,
    error: 'ERR max number of clients reached',
  });
  assert.equal(full.cause, 'answersError');
  assert.match(full.advice, /maxclients/);
});
