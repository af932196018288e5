/** Follows the section "If you have DLedger" of the migration page, and the two jobs of the routine page that it names. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { longFile } from '../../../support/long.ts';
import { NEEDS_JAVA } from '../../java-suite.ts';
import { progress } from '../../progress.ts';
import { VERSIONS } from '../jars.ts';
import { createAccount, createTopic } from './applications.ts';
import { type HostPlan, MOVED_SET, STOCK } from './hosts.ts';
import {
  installBuild,
  MIGRATION_PAGE,
  moveRoutes,
  prepareScene,
  ROUTINE_PAGE,
  retireSet,
  startBrokers,
  startNodes,
} from './scene.ts';

longFile('rocketmq');

const DLEDGER_HOSTS = ['10.1.0.11', '10.1.0.12', '10.2.0.11'];
const NEW_HOSTS = ['10.2.0.41', '10.2.0.42', '10.1.0.41'];
const POLL_MS = 3_000;

const dledgerHost = (position: number): HostPlan => ({
  release: VERSIONS.newest,
  settings: {
    brokerName: MOVED_SET,
    enableDLegerCommitLog: true,
    dLegerGroup: MOVED_SET,
    dLegerPeers: DLEDGER_HOSTS.map((address, index) => `n${index}-${address}:40911`).join(';'),
    dLegerSelfId: `n${position}`,
  },
});

test(
  'a DLedger set is drained to a set under pollux, and every acknowledged message arrives',
  NEEDS_JAVA,
  async (t) => {
    const hosts: Record<string, HostPlan> = Object.fromEntries([
      ...DLEDGER_HOSTS.map((address, position) => [address, dledgerHost(position)]),
      ...NEW_HOSTS.map((address) => [address, { release: VERSIONS.newest }]),
    ]);
    const scene = await prepareScene(t, hosts, POLL_MS);
    const { reader, applications, agents, pager } = scene;
    installBuild(scene);
    await scene.nameServer.start();
    await startBrokers(scene, DLEDGER_HOSTS);
    reader.open(MIGRATION_PAGE);
    await reader.followThrough('await_same_routes()');
    await reader.run(`BROKERS='${DLEDGER_HOSTS.join(' ')}'`);
    await reader.run(
      `until [ "$(mqadmin clusterList -n "$STOCK" | grep -cE '${MOVED_SET} +[0-9]')" = 3 ]; do sleep 1; done`,
    );
    await createTopic(agents.stock, STOCK, [MOVED_SET]);
    await createAccount(agents.stock, STOCK);
    await applications.deploy('before', agents.stock);
    await applications.useSet(MOVED_SET, 'under DLedger');
    await applications.runBatch('under DLedger');

    reader.take('npm install');
    await startNodes(scene);
    await moveRoutes(scene);
    await reader.run('pollux application webhook-test');
    await applications.useSet(MOVED_SET, "with the nodes' routes");
    for (const heading of ['Before you begin', 'Add a set']) {
      reader.open(ROUTINE_PAGE, heading);
      await reader.followToEnd();
    }
    await retireSet(scene);
    await applications.useSet('broker-b', 'without the DLedger set');
    await reader.run(`while pollux broker-set list | grep ${MOVED_SET}; do sleep 1; done`);

    await applications.stopProducer();
    await applications.runBatch('in the end');
    progress(`the webhook got: ${pager.heard().join(', ')}`);
    t.diagnostic(`${applications.sent().length} sends`);
    await pager.judge();
    assert.deepEqual(applications.failures(), []);
  },
);
