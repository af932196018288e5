import assert from 'node:assert/strict';
import { test } from 'node:test';
import { json } from '../../sdk/fake-node.ts';
import { detail, listed } from '../fixtures.ts';
import { runAgainst } from '../run-against.ts';

/** A node that returns no record of the group's release. */
const withoutRecord = ({ method, url }: { readonly method: string; readonly url: URL }) =>
  url.pathname.endsWith('/release')
    ? json({ error: { code: 'unknownGroup', message: 'no such group' } }, 404)
    : json(method === 'GET' ? detail : { kind: 'committed', index: 9 });

test('pollux group release --plan says what changes on each server, and how Sentinels are told, and asks for nothing', async () => {
  const said = await runAgainst(withoutRecord, ['group', 'release', 'orders-a', '--plan']);
  assert.equal(said.exit, 0, said.stderr);
  assert.deepEqual(
    said.requests.map(({ method }) => method),
    ['GET', 'GET'],
  );
  assert.match(said.stdout, /the file is written as it runs: a master/);
  assert.match(said.stdout, /SENTINEL MONITOR orders-a \S+ \d+ 2/);
  const watched = await runAgainst(
    () => json({ ...detail, watchOnly: true }),
    ['group', 'release', 'orders-a', '--plan'],
  );
  assert.match(watched.stdout, /nothing on any server/);
});

test('what no Sentinel could watch is not told to one, and a fenced server is not called an ordinary one', async () => {
  const fencing = {
    kind: 'fencing',
    epoch: 4,
    reason: 'operatorFailover',
    recordId: 'r4',
    preferred: null,
    unsafe: false,
  };
  const foreign = { ...detail, kind: 'http', phase: fencing };
  const answer = ({ method }: { readonly method: string }) =>
    json(method === 'GET' ? foreign : { kind: 'committed', index: 9 });
  const planned = await runAgainst(answer, ['group', 'release', 'orders-a', '--plan']);
  const released = await runAgainst(answer, ['group', 'release', 'orders-a']);
  for (const { exit, stdout, stderr } of [planned, released]) {
    assert.equal(exit, 0, stderr);
    assert.match(stdout, /between two masters, and a fenced server stays fenced/);
    assert.doesNotMatch(stdout, /SENTINEL MONITOR|within seconds/);
  }
});

test('without --plan the group is removed', async () => {
  const said = await runAgainst(withoutRecord, ['group', 'release', 'orders-a']);
  assert.equal(said.exit, 0, said.stderr);
  assert.match(said.stdout, /within seconds those of its servers that answer are ordinary ones/);
  assert.deepEqual(
    said.requests.map(({ method, url }) => `${method} ${url.pathname}`),
    ['GET /v1/groups/orders-a', 'DELETE /v1/groups/orders-a', 'GET /v1/groups/orders-a/release'],
  );
});

test('a refusal ends the work on its group only, and --keep-going goes on to the next group', async () => {
  const node = ({ url }: { readonly url: URL }) => {
    if (url.pathname === '/v1/groups')
      return json({
        groups: ['first', 'second'].map((name) => ({ ...listed, name })),
        stale: false,
      });
    return url.pathname.includes('/first')
      ? json({ error: { code: 'busy', message: 'A move is under way.' } }, 409)
      : json({ kind: 'committed', index: 9 });
  };
  const line = ['group', 'acknowledge', '--all'];
  const stopped = await runAgainst(node, line);
  assert.equal(stopped.exit, 1);
  assert.match(stopped.stderr, /failed for 1 of 1 group: first; not begun: second/);
  const continued = await runAgainst(node, [...line, '--keep-going']);
  assert.equal(continued.exit, 1);
  assert.match(continued.stdout, /pollux: busy: A move is under way/);
  assert.match(continued.stderr, /failed for 1 of 2 groups: first\n/);
});

test('with --all, the arguments after the group reach the request of each group', async () => {
  const said = await runAgainst(
    ({ method }) =>
      json(method === 'GET' ? { groups: [listed], stale: false } : { kind: 'committed', index: 9 }),
    ['group', 'reader', 'remove', '--all', 'canal', '--json'],
  );
  assert.equal(said.exit, 0, said.stdout);
  assert.equal(said.requests.at(-1)?.url.pathname, `/v1/groups/${listed.name}/readers/canal`);
});
