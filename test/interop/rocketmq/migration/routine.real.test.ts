/** Follows every job of docs/guides/rocketmq-routine.md as printed, with ACL and under running clients, from 5.3.1 to 5.5.1. */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { z } from 'zod';
import { eventually } from '../../../support/eventually.ts';
import { longFile } from '../../../support/long.ts';
import { NEEDS_JAVA } from '../../java-suite.ts';
import { progress } from '../../progress.ts';
import { BROKER_HOOK, resolveBroker } from '../jars.ts';
import { createAccount, createTopic } from './applications.ts';
import { type HostPlan, linkRelease, MOVED_SET, NODE_LIST } from './hosts.ts';
import {
  installBuild,
  MIGRATION_PAGE,
  prepareScene,
  ROUTINE_PAGE,
  retireSet,
  type Scene,
  startBrokers,
  startNodes,
} from './scene.ts';

longFile('rocketmq');

const RELEASES = { old: '5.3.1', new: '5.5.1' } as const;
const [FIRST_MASTER = '', ...FIRST_SLAVES] = ['10.1.0.11', '10.1.0.12', '10.2.0.11'];
const NEW_HOSTS = ['10.2.0.41', '10.2.0.42', '10.1.0.41'];
const NEW_SET = 'broker-b';
const POLL_MS = 3_000;

const alertsSchema = z.object({
  alerts: z.array(z.object({ name: z.string(), severity: z.string(), message: z.string() })),
});

/** The page begins with a set that was moved in under the manual of 0.5.0, whose rights lack `List`. */
async function startSet(scene: Scene): Promise<void> {
  const { reader, brokers, agents } = scene;
  reader.open(MIGRATION_PAGE);
  await reader.followThrough('await_same_routes()');
  reader.take('npm install');
  await startNodes(scene);
  for (const address of [FIRST_MASTER, ...FIRST_SLAVES]) {
    const { home, configFile } = brokers.get(address) ?? assert.fail(address);
    cpSync(BROKER_HOOK, join(home, 'lib', basename(BROKER_HOOK)));
    await reader.run(
      `pollux broker-set config --release ${RELEASES.old} --name-servers "$NODES" >> ${configFile}`,
    );
  }
  await startBrokers(scene, [FIRST_MASTER]);
  await startBrokers(scene, FIRST_SLAVES);
  await reader.run(
    `STOCK=$NODES; until [ "$(mqadmin clusterList -n "$NODES" | grep -c ${MOVED_SET})" = 3 ]; do sleep 1; done`,
  );
  await reader.run(reader.take('createAcl').replace('Get,List', 'Get'));
  await createAccount(agents.stock, NODE_LIST);
  await createTopic(agents.stock, NODE_LIST, [MOVED_SET]);
  // The jobs also have to work for a set that carries a declared topic.
  await reader.run(`pollux topic add declared --cluster "$CLUSTER" --queues ${MOVED_SET}=1`);
  await reader.run('pollux application webhook-test');
}

async function followJob({ reader, applications }: Scene, heading: string, set = MOVED_SET): Promise<void> {
  reader.open(ROUTINE_PAGE, heading);
  await reader.followToEnd();
  await applications.useSet(set, `after "${heading}"`);
  await applications.runBatch(`after "${heading}"`);
}

/** The alerts of a job clear by themselves. The second consumer group has no member, which is no matter of the brokers. */
async function awaitCalm({ reader }: Scene): Promise<void> {
  await eventually('no warning is left', async () => {
    const printed = await reader.run('pollux alerts --json 2>/dev/null || true');
    const { alerts } = alertsSchema.parse(JSON.parse(printed.slice(0, printed.lastIndexOf('}') + 1)));
    const left = alerts.filter(
      ({ name, severity }) => severity !== 'notice' && name !== 'queueWithoutReader',
    );
    assert.deepEqual(left, []);
    return true;
  });
}

test('the routine page loses no acknowledged message, and pages nobody', NEEDS_JAVA, async (t) => {
  const [old, newer] = [await resolveBroker(RELEASES.old), await resolveBroker(RELEASES.new)];
  const hosts: Record<string, HostPlan> = Object.fromEntries([
    ...[FIRST_MASTER, ...FIRST_SLAVES].map((address) => [
      address,
      { release: old, settings: { brokerName: MOVED_SET } },
    ]),
    ...NEW_HOSTS.map((address) => [address, { release: newer }]),
  ]);
  const scene = await prepareScene(t, hosts, POLL_MS);
  const { reader, applications, agents, pager, folder, jars } = scene;
  installBuild(scene);
  linkRelease(jars, newer, join(folder, `rocketmq-all-${RELEASES.new}-bin-release/lib`));
  await startSet(scene);
  await applications.deploy('shop', agents.nodes);

  await followJob(scene, 'Before you begin');
  await followJob(scene, 'Replace a broker or its disk');
  await awaitCalm(scene);
  await reader.run('make_master "$HOST"');
  await applications.useSet(MOVED_SET, 'at the broker with the new disk');
  await followJob(scene, 'Restart a set');
  await followJob(scene, 'Stop a whole set');
  await followJob(scene, 'Upgrade RocketMQ');
  await applications.assertAllStored('after the upgrade');
  await eventually('the nodes can sample the new release, and list its cluster unasked', async () =>
    /DefaultCluster +orders +live/.test(await reader.run('pollux flows')),
  );
  await followJob(scene, 'Add a set');
  await retireSet(scene);
  await reader.followToEnd();
  await applications.useSet(NEW_SET, 'after "Retire a set"');
  assert.doesNotMatch(await reader.run('pollux broker-set list'), new RegExp(MOVED_SET));
  await awaitCalm(scene);
  await followJob(scene, 'Remove the plug-in', NEW_SET);

  await applications.stopProducer();
  await applications.runBatch('in the end');
  progress(`the webhook got: ${pager.heard().join(', ')}`);
  t.diagnostic(`${applications.sent().length} sends, of which ${applications.failures().length} failed`);
  await pager.judge();
  assert.deepEqual(reader.unfollowedIn(ROUTINE_PAGE), []);
});
