/** `pollux tier upgrade`, word for word. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { UpgradeAnswer } from '../../../src/contract/upgrade.ts';
import { json } from '../../sdk/fake-node.ts';
import { lines, runAgainst } from '../run-against.ts';

const answer: UpgradeAnswer = {
  featureLevel: 0,
  finished: false,
  nextStep: 'Replace it.',
  members: [
    { name: 'node-a', release: '1.2.3', featureLevel: 1, connected: true },
    { name: 'node-b', release: null, featureLevel: 0, connected: true },
    { name: 'witness-1', release: null, featureLevel: null, connected: false },
  ],
};

test('upgrade shows a line for each node, and what to do next', async () => {
  const ended = await runAgainst(() => json(answer), ['tier', 'upgrade']);
  assert.equal(ended.exit, 0, ended.stderr);
  assert.equal(
    ended.stdout,
    lines(
      'upgrade:        not finished',
      'feature level:  0',
      'next step:      Replace it.',
      '',
      'NODE       RELEASE  LEVEL  CONNECTED',
      'node-a     1.2.3    1      yes',
      'node-b     -        0      yes',
      'witness-1  -        -      no',
    ),
  );
  const scripted = await runAgainst(() => json(answer), ['tier', 'upgrade', '--json']);
  assert.deepEqual(JSON.parse(scripted.stdout), answer);
});

const FINISHED = 'The upgrade is finished: the tier uses all features of the release that its nodes run.';

test('upgrade finish makes one request, and announces nothing that the tier has not said', async () => {
  const ended = await runAgainst(() => json({ kind: 'committed', index: 7 }), ['tier', 'upgrade', 'finish']);
  assert.equal(ended.exit, 0, ended.stderr);
  assert.equal(ended.stdout, lines(FINISHED));
  assert.deepEqual(
    ended.requests.map(({ url }) => url.pathname),
    ['/v1/upgrade/finish'],
  );
});

test("upgrade finish prints the tier's notes, and the retention that it has set", async () => {
  const ended = await runAgainst(
    () => json({ kind: 'committed', index: 7, notes: ['Probes begin.'] }),
    ['tier', 'upgrade', 'finish', '--keep-acknowledged', 'forever'],
  );
  assert.equal(
    ended.stdout,
    lines(
      FINISHED,
      'Probes begin.',
      'In the existing topics, messages that all consumer groups have acknowledged are kept forever.',
    ),
  );
});
