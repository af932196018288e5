/** Tries the rows of `cells.ts` on each kind of broker, through the SDK and through the gateway. */
import Table from 'cli-table3';
import { startGateway } from '../../support/gateway.ts';
import { taken } from '../../support/ground.ts';
import { settles } from '../governance/checks.ts';
import type { Check } from '../governance/results.ts';
import type { Progress } from '../progress.ts';
import { gatewayAccess, sdkAccess } from './access.ts';
import { ROWS, Stage } from './cells.ts';
import { type Ground, KINDS, PLACES } from './ground.ts';

/** Runs all rows of the table on one kind of broker with one client. Returns each row's error, or null if it passed. */
async function tryColumn(stage: Stage, progress: Progress): Promise<(string | null)[]> {
  const wrong: (string | null)[] = [];
  await stage.declare();
  stage.start();
  for (const [what, check] of ROWS) {
    wrong.push(
      await check(stage).then(
        () => null,
        (error: unknown) => `${stage.plain}, ${what}: ${String(error).slice(0, 900)}`,
      ),
    );
    if (wrong.at(-1) !== null) progress(`! ${wrong.at(-1)}`);
  }
  await stage.stop();
  progress(`${stage.plain}: done`);
  return wrong;
}

export async function tryTable(ground: Ground, progress: Progress): Promise<Check[]> {
  const { tier, admin } = ground.redis;
  const gateway = await startGateway(tier, '--brokers-file', ground.kafka.brokersFile);
  const accesses = [sdkAccess(ground), gatewayAccess(gateway.url, tier.token)];
  const stages = accesses.flatMap((access) => KINDS.map((kind) => new Stage(ground, kind, access)));
  const columns = await Promise.all(stages.map((stage) => tryColumn(stage, progress))).finally(() =>
    Promise.all([gateway.process.kill(), ...accesses.map(({ close }) => close())]),
  );
  const table = new Table({
    head: ['', ...stages.map(({ kind, access }) => `${kind}\n${access.name}`)],
    style: { head: [], border: [], compact: true },
  });
  for (const [at, [what]] of ROWS.entries())
    table.push([
      what,
      ...columns.map((column, nth) =>
        what.endsWith('SDK') && stages[nth]?.access.name === 'gateway'
          ? '-'
          : column[at] === null
            ? 'green'
            : 'RED',
      ),
    ]);
  const probed = await settles('probe messages from both IDCs reach Kafka', async () => {
    const found = taken(await admin.call('inspectionGet', { query: {} }), 'the inspection').groups.find(
      ({ group }) => group === PLACES.kafka,
    );
    return found?.probes.filter(({ tookMs }) => tookMs !== null).length === 2 && found.brokers.present === 3
      ? []
      : [JSON.stringify(found)];
  });
  return [
    {
      what: 'each kind of broker gives what the manual says',
      wrong: columns.flat().filter((one) => one !== null),
      shown: table.toString(),
    },
    probed,
  ];
}
