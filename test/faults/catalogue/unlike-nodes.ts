/** Nodes with a wrong secret, a wrong clock, or a configuration as people save it. */
import assert from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import { startPollux } from '../../support/pollux-process.ts';
import type { TierNode } from '../../support/tier.ts';
import type { Fault, GroundSpec } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import type { Scene } from '../scene.ts';
import { setClock } from '../specials.ts';

const PLAIN: GroundSpec = { layout: '2+1', policy: 'cross-idc', onShortage: 'degrade', special: 'plain' };

async function restartWith(scene: Scene, node: TierNode, configuration: string | Buffer): Promise<void> {
  await node.stop();
  writeFileSync(node.configFile, configuration);
  await node.start();
  await scene.isCurrent(node);
}

const isLoggedBy = (scene: Scene, nodes: readonly TierNode[], ...words: string[]): Promise<unknown> =>
  eventually(`nodes log ${words.join(', ')}`, () =>
    nodes.every((node) => scene.lines(node).some((line) => words.every((word) => line.includes(word)))),
  );

async function wrongSteeringSecret(scene: Scene): Promise<void> {
  const { tier } = scene.ground;
  const odd = scene.nodeAt('idc-a');
  const right = readFileSync(odd.configFile, 'utf8');
  writeFileSync(join(tier.directory, 'wrong-secret'), 'the-secret-of-some-other-tier-0123456789', {
    mode: 0o600,
  });
  await restartWith(scene, odd, right.replace('steering-secret', 'wrong-secret'));
  await isLoggedBy(scene, tier.nodes, `redis.steeringSecret of ${odd.name} differs`);
  const change = { user: 'default', password: 'never-sealed', keepOldMs: 0 };
  const { body } = await tier.call('POST', `/v1/groups/${GROUP}/passwords`, change, odd);
  assert.match(JSON.stringify(body), /Nothing was changed: redis.steeringSecret/);
  await eventually('the node with the wrong secret has led', async () => {
    if (scene.lines(odd).some((line) => line.includes('leadership.taken'))) return true;
    const leader = await scene.leader();
    if (leader !== odd) await restartWith(scene, leader, readFileSync(leader.configFile));
    return false;
  });
  await eventually('it has given way', async () => (await scene.leader()) !== odd);
  await scene.acknowledges();
  const { epoch } = await scene.group();
  const master = await scene.master();
  await master.redis.kill();
  await scene.failsOver(epoch);
  await master.redis.start();
  await restartWith(scene, odd, right);
  await isLoggedBy(scene, [scene.nodeAt('witness')], 'nodeAlert.lowered', 'steeringSecretDiffers');
}

async function stopUnderWrongClocks(scene: Scene): Promise<void> {
  const { tier, scratch } = scene.ground;
  const leader = await scene.leader();
  const asked = await scene.follower();
  const scope = { kind: 'all' };
  setClock(scratch, leader.name, '+600');
  setClock(scratch, asked.name, '-600');
  await tier.call(
    'POST',
    '/v1/automatic-stops',
    { scope, reason: 'a switch is replaced', forMs: 300_000 },
    asked,
  );
  await isLoggedBy(scene, tier.nodes, `The clock of ${leader.name} is 600 s ahead`);
  await restartWith(scene, leader, readFileSync(leader.configFile));
  await scene.acknowledges();
  assert.match(JSON.stringify((await tier.call('GET', '/v1/automatic-stops')).body), /a switch is replaced/);
  for (const { name } of [leader, asked]) setClock(scratch, name, '+0');
  await isLoggedBy(scene, [asked], 'nodeAlert.lowered', leader.name);
  assert.equal((await tier.call('POST', '/v1/automatic-stops/resume', { scope })).status, 200);
}

async function editedOnWindows(scene: Scene): Promise<void> {
  const node = await scene.follower();
  const right = readFileSync(node.configFile, 'utf8');
  const saved = (text: string): Buffer => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');
  writeFileSync(node.configFile, saved(right.replace(`:${node.sentinelPort}`, `:${node.peerPort}`)));
  const { code, stderr } = await startPollux(['serve', '--check', '--config', node.configFile]).ended;
  assert.match(`${code} ${stderr}`, /^2 .*line \d+, listen\.sentinel: has the port of listen\.peer/s);
  await restartWith(scene, node, saved(right));
  writeFileSync(node.configFile, right);
  renameSync(node.logFile, `${node.logFile}.1`);
  process.kill(node.pid(), 'SIGHUP');
  await eventually('the log is opened again', () =>
    readFileSync(node.logFile, 'utf8').includes('logReopened'),
  );
  await scene.isCurrent(node);
}

export const UNLIKE_NODES: readonly Fault[] = [
  {
    ...PLAIN,
    name: 'node-with-a-wrong-steering-secret',
    what: 'a node with a wrong steering secret comes to lead: all say so, it gives way, and a dead master is replaced',
    run: wrongSteeringSecret,
  },
  {
    ...PLAIN,
    name: 'configuration-edited-on-windows',
    what: 'a file in UTF-16 has one port twice: the check names the line; repaired, the node starts, and outlives SIGHUP',
    run: editedOnWindows,
  },
  {
    ...PLAIN,
    special: 'clocks',
    name: 'stop-under-wrong-clocks',
    what: 'clocks of nodes are twenty minutes apart: a stop of five minutes holds, also under the next leader',
    run: stopUnderWrongClocks,
  },
];
