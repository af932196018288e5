/** `pollux automation`: what each subcommand asks of the tier. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { json } from '../../sdk/fake-node.ts';
import { runAgainst } from '../run-against.ts';

const committed = () => json({ kind: 'committed', index: 1 });
const forms = [
  {
    line: ['pause', '--all', '--reason', 'storm'],
    path: '/v1/automatic-stops',
    body: { scope: { kind: 'all' }, reason: 'storm' },
    said: "automatic action is stopped everywhere; 'pollux automation resume --all' lifts that\n",
  },
  {
    line: ['pause', '--idc', 'idc-a'],
    path: '/v1/automatic-stops',
    body: { scope: { kind: 'idc', site: 'idc-a' } },
    said: "automatic action is stopped for the IDC idc-a; 'pollux automation resume --idc idc-a' lifts that\n",
  },
  {
    line: ['resume', '--group', 'orders-a'],
    path: '/v1/automatic-stops/resume',
    body: { scope: { kind: 'group', group: 'orders-a' } },
    said: 'the stop of automatic action for the group default/orders-a is lifted\n',
  },
] as const;

describe('pollux automation', () => {
  for (const { line, path, body, said } of forms)
    it(line.join(' '), async () => {
      const ended = await runAgainst(committed, ['automation', ...line]);
      assert.equal(ended.exit, 0, ended.stderr);
      assert.equal(ended.requests[0]?.url.pathname, path);
      assert.deepEqual(JSON.parse(ended.requests[0]?.body ?? ''), body);
      assert.equal(ended.stdout, said);
    });

  it('list changes nothing', async () => {
    const ended = await runAgainst(() => json({ stops: [] }), ['automation', 'list']);
    assert.equal(ended.requests[0]?.method, 'GET');
    assert.equal(ended.stdout, 'automatic action is stopped nowhere\n');
  });

  it('refuses a missing or ambiguous scope without asking a node', async () => {
    for (const line of [
      'automation pause',
      'automation resume',
      'automation pause --all --idc idc-a',
      'automation pause --all --resume',
    ]) {
      const { exit, requests } = await runAgainst(committed, line.split(' '));
      assert.deepEqual([exit, requests.length], [2, 0], line);
    }
  });
});
