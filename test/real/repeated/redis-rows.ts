/** The commands that manage Redis groups and their servers, and move their masters. */
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/ports.ts';
import { type Row, row } from './row.ts';
import type { Scene } from './scene.ts';

/** Starts the servers `NAME-1` and `NAME-2`, and waits until the second replicates from the first. */
async function startPair(scene: Scene, name: string): Promise<void> {
  const master = await scene.startServer(`${name}-1`);
  const slave = await scene.startServer(`${name}-2`, { config: [`replicaof 127.0.0.1 ${master.port}`] });
  const client = slave.client();
  await eventually(`${name}-2 replicates`, async () => /master_link_status:up/.test(await client.info()));
}

async function startSentinel(scene: Scene): Promise<void> {
  await startPair(scene, 'legacy');
  const config = [`sentinel monitor legacy 127.0.0.1 ${scene.server('legacy-1').port} 1`];
  const client = (await scene.startServer('sentinel', { sentinel: true, config })).client();
  await eventually('the Sentinel knows the slave', async () =>
    /slaves=1/.test(await client.info('sentinel')),
  );
}

const hasAlert = (scene: Scene, group: string, name: string) =>
  eventually(`${group} has the alert ${name}`, async () =>
    (await scene.ground.group(group)).alerts.some((alert) => alert.name === name),
  );

/** A server with a key of its own appears at the address of stock-2. */
async function replaceSlaveByUnknownServer(scene: Scene): Promise<void> {
  const { port } = scene.server('stock-2');
  await scene.server('stock-2').stop();
  const client = (await scene.startServer('unknown')).client();
  await client.set('foreign', '1');
  await client.config('SET', 'port', port);
  await hasAlert(scene, 'stock', 'unknownData');
}

async function failOverAutomatically(scene: Scene): Promise<void> {
  await scene.server('stock-1').kill();
  await eventually(
    'stock fails over',
    async () => (await scene.ground.group('stock')).master?.replica === 'stock-2',
  );
}

/** The master dies alone, and the only server left has restarted. */
async function loseLastCopy(scene: Scene): Promise<void> {
  await eventually('stock-2 acknowledges alone', async () => {
    const { syncSets } = await scene.ground.group('stock');
    return syncSets.at(-1)?.members.length === 0;
  });
  await scene.server('unknown').kill();
  await scene.server('stock-1').start();
  await eventually('stock-1 can be chosen', async () => {
    return (await scene.run('group failover stock --unsafe --to stock-1 --plan')).exit === 0;
  });
}

const STOCK = '--server {stock-1}@idc-a --server {stock-2}@idc-b --policy any-one --on-shortage degrade';
const PASSWORD = 'a-password-that-is-long-enough-0123456789';

const GROUP_ROWS: readonly Row[] = [
  row(
    'group adopt --sentinel {sentinel} --site {legacy-1}=idc-a --site {legacy-2}=idc-b',
    'groupAdopt',
    'groups.default/legacy.master',
    {
      given: startSentinel,
      until: (scene) => scene.isWhole('legacy'),
    },
  ),
  row(
    'group release legacy --to-sentinels',
    ['groupRemove', 'releaseToSentinels'],
    'groups.default/legacy.master',
  ),
  row('group apply {folder}/groups.yaml', 'groupAdd', 'groups.default/cache.master', {
    async given(scene) {
      await startPair(scene, 'cache');
      const servers = `${scene.server('cache-1').address}@idc-a, ${scene.server('cache-2').address}@idc-b`;
      scene.write('groups.yaml', `groups:\n  cache: { servers: [${servers}], owner: shop }\n`);
    },
    until: (scene) => scene.isWhole('cache'),
  }),
  row('group set cache --cooldown 2m', 'groupChange', 'cache.cooldownMs = 120000'),
  row('group align orders-a --set maxmemory=1gb', 'groupAlign', 'master.maxmemory'),
  row('group reader add cache metrics --exporter --out {folder}/exporter', 'readerAdd', 'cache.readers'),
  row('group reader remove cache metrics', 'readerRemove', 'cache.readers'),
  row('group password change cache --from {folder}/password', 'passwordChange', 'change.password.hash', {
    async given(scene) {
      scene.write('password', PASSWORD);
      await eventually('the users are known', async () =>
        /default/.test(await scene.must('group password list cache')),
      );
    },
    renews: ['overlap', 'revision', 'passwordsRevision', 'text'],
  }),
  row('group password finish cache', 'passwordFinish', 'change.overlap'),
  row('group access cache --announce-port cache-2={port}', 'groupAccessSet', 'endpoints.announced', {
    given: async (scene) => scene.values.set('port', String(await freePort())),
  }),
  row('group release cache', 'groupRemove', 'groups.default/cache.master'),
  row(`group add stock ${STOCK} --watch-only`, 'groupAdd', 'groups.default/stock.watchOnly', {
    given: (scene) => startPair(scene, 'stock'),
    until: (scene) =>
      eventually('stock has a master', async () => (await scene.ground.group('stock')).master),
  }),
  row('group take stock', 'groupTake', 'stock.watchOnly = false', {
    until: (scene) => scene.isWhole('stock'),
  }),
  row('server take stock stock-2 --unsafe', 'replicaTake', 'stock.replicas.1.stranger', {
    given: replaceSlaveByUnknownServer,
    until: (scene) => scene.isWhole('stock'),
  }),
  row('group acknowledge stock', 'groupAcknowledge', 'stock.cooldown = null', {
    given: failOverAutomatically,
  }),
  row('group failover stock --unsafe --to stock-1 --reason gone', 'failover', 'stock.master = stock-1', {
    given: loseLastCopy,
  }),
  row('server resync stock stock-2', 'replicaRelease', 'stock.retained'),
  row('group release stock', ['groupRemove', 'releaseRetry'], 'groups.default/stock.master', {
    renews: ['requestedWallMs'],
  }),
  row('group release stock --forget', 'releaseForget', 'releases.default/stock'),
];

const isWhole = { until: (scene: Scene) => scene.isWhole('orders-a') };

const SERVER_ROWS: readonly Row[] = [
  row('group switchover orders-a --to orders-a-2', 'switchover', 'orders-a.master = orders-a-2', isWhole),
  row('group failover orders-a --to orders-a-1', 'failover', 'orders-a.master = orders-a-1', isWhole),
  row('server add orders-a added={added}@idc-b', 'replicaAdd', '.id = added', {
    given: (scene) => scene.startServer('added'),
  }),
  row('server drain orders-a added', 'replicaOrder', 'orders-a.replicas.3'),
  row('server resume orders-a added', 'replicaOrder', 'orders-a.replicas.3'),
  row('server replace orders-a added newer={newer}@idc-b', 'replicaAdd', '.id = newer', {
    given: (scene) => scene.startServer('newer'),
  }),
  row('server remove orders-a newer', 'replicaOrder', '.id = newer', isWhole),
];

/** An evacuation or a return that finds nothing to move is recorded all the same. */
const DRILL_RECORDS = ['drills', 'drillMoves', 'reports', 'reportRows'];

/** Waits until the rotation has emptied its first IDC, where it then holds. */
const holds = (scene: Scene) =>
  eventually(
    'the rotation holds',
    async () => (await scene.state()).reports.at(-1)?.steps[1]?.state === 'running',
  );

/** The weekday in three days, so that no window opens during the test. */
const farWeekday = (): string =>
  new Date(Date.now() + 3 * 86_400_000).toUTCString().slice(0, 3).toLowerCase();

const DRILL_ROWS: readonly Row[] = [
  row('drill rotation idc-a --hold 1h --no-wait', 'rotationBegin', 'idcStates.idc-a', { until: holds }),
  row('drill pause --reason lunch', 'rotationPause', '= lunch'),
  row('drill resume', 'rotationResume', 'pauses.0.endedBy'),
  row('drill abort --stay', 'rotationAbort', 'reports.0.outcome'),
  row('idc return idc-a --healthy 0', 'drillBegin', 'orders-a.master', { renews: DRILL_RECORDS }),
  row('idc evacuate idc-b', 'drillBegin', 'idcStates.idc-b', { renews: DRILL_RECORDS }),
  row('idc return idc-b --abort', 'drillAbort', 'outcome = aborted', {
    given: (scene) => scene.must('idc return idc-b --healthy 1h --no-wait'),
    until: (scene) => scene.isWhole('orders-b'),
  }),
  row('idc return-rule --all --prefer idc-a', 'returnRuleSet', 'returnRules'),
  row('idc return-rule --all --remove', 'returnRuleRemove', 'returnRules'),
  row('idc capacity idc-a 40MB/s', 'keyValueSet', 'keyValues'),
  row('idc capacity idc-a --remove', 'keyValueRemove', 'keyValues'),
  row('drill schedule set later --window 02:00-03:00 --days {day}', 'scheduleSet', 'schedules.later', {
    given: (scene) => scene.values.set('day', farWeekday()),
    renews: ['setWallMs'],
  }),
  row('drill schedule remove later', 'scheduleRemove', 'schedules.later'),
  row('automation pause --all --for 1h', 'stopAdd', 'stops.0', { renews: ['sinceWallMs', 'untilWallMs'] }),
  row('automation resume --all', 'stopResume', 'stops.0'),
];

export const REDIS_ROWS: readonly Row[] = [...GROUP_ROWS, ...SERVER_ROWS, ...DRILL_ROWS];
