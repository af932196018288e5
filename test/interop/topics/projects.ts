/** Applications with the package `pollux-client`, on Kafka and RocketMQ. `real/client-package.test.ts` has them on Streams. */
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import {
  BUNDLES,
  deployBundles,
  linkPackage,
  type ProgramSettings,
  packClient,
  placeClient,
  ROUND_TRIP_PROGRAM,
  runProgram,
} from '../../support/client-package.ts';
import { assertOneTrace, installTracedService } from '../../support/traced-service.ts';
import { type Ground, type Kind, PLACES } from './ground.ts';

async function newTopic(ground: Ground, purpose: string, kind: Kind): Promise<ProgramSettings> {
  const topic = `${purpose}-${kind}`;
  await ground.apply(topic, {
    topics: { [topic]: { queues: { [PLACES[kind]]: 1 } } },
    consumerGroups: { [topic]: { topics: [topic] } },
  });
  return { nodes: ground.redis.tier.urls, topic, kafka: ground.kafka.login };
}

export async function bundlesSendAndReceive(ground: Ground): Promise<void> {
  const project = mkdtempSync(join(ground.directory, 'project-'));
  const deployed = mkdtempSync(join(ground.directory, 'deployed-'));
  const printedBy = async (bundle: string, settings: ProgramSettings): Promise<string> =>
    (await runProgram(deployed, `node ${bundle}`, settings)).stdout;
  await placeClient(project);
  await deployBundles(project, ROUND_TRIP_PROGRAM, deployed);

  const onKafka = await newTopic(ground, 'bundled', 'kafka');
  for (const bundle of BUNDLES) assert.equal(await printedBy(bundle, onKafka), 'received hello\n');

  const onRocketmq = await newTopic(ground, 'bundled', 'rocketmq');
  assert.match(await printedBy('app.cjs', onRocketmq), /"refused".*Run: npm install rocketmq-client-nodejs/);
  linkPackage(deployed, 'rocketmq-client-nodejs');
  assert.equal(await printedBy('app.mjs', onRocketmq), 'received hello\n');
}

export async function tracesTravel(ground: Ground): Promise<void> {
  const directory = mkdtempSync(join(ground.directory, 'traced-'));
  const project = join(directory, 'project');
  await installTracedService(project, await packClient(directory));
  linkPackage(project, 'rocketmq-client-nodejs');
  for (const kind of ['kafka', 'rocketmq'] as const)
    await assertOneTrace(project, await newTopic(ground, 'traced', kind));
}
