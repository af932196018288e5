/** Unmodified Redis clients at the Sentinel listener. Each fault is tried once, with all clients together. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { leftOutIf } from '../../support/left-out.ts';
import { long } from '../../support/long.ts';
import { named } from '../../support/named.ts';
import { sharedSetUp } from '../../support/shared-set-up.ts';
import { whyNoSites } from '../../support/sites.ts';
import { ENVIRONMENT } from '../environment.ts';
import { progress } from '../progress.ts';
import { attempt, type Cell } from './attempt.ts';
import { CLIENTS } from './clients.ts';
import { FAULTS } from './faults.ts';
import { prepareNodeGround } from './node-ground.ts';
import { prepareSentinelGround } from './sentinel-ground.ts';

const isStock = ENVIRONMENT.INTEROP_STOCK;
/**
 * The faults that run without `--long`: a killed master, which breaks connections, and a switchover, which must lose no
 * write.
 */
const essential = named(FAULTS, ['kill', 'switchover']);

const figuresOf = ({ stalledMs, afterRepairing, written, lost }: Cell): string =>
  `stalled for ${stalledMs} ms${afterRepairing ? ' (until the repair)' : ''}, ${written} written, ${lost} lost`;

describe(
  `Redis clients at ${isStock ? 'real Sentinels' : 'the nodes'}`,
  leftOutIf(await whyNoSites()),
  async () => {
    const ground = sharedSetUp(() => (isStock ? prepareSentinelGround : prepareNodeGround)(progress));
    const clients = await Promise.all(
      CLIENTS.map(async (client) => ({ ...client, found: await client.find() })),
    );
    const present = clients.filter(({ found }) => found.kind === 'found');

    for (const fault of FAULTS)
      test(`${fault.name}: ${fault.what}`, essential.includes(fault) ? {} : long('faults'), async (t) => {
        const cells = await attempt(fault, present, await ground.get(), progress);
        for (const { name, options, found } of clients) {
          const title =
            found.kind === 'found' ? `${name} ${found.version}${options && ` (${options})`}` : name;
          await t.test(title, leftOutIf(found.kind === 'missing' ? found.why : null), (ofClient) => {
            const cell = cells.find(({ client }) => client === name) ?? assert.fail('it was not tried');
            ofClient.diagnostic(figuresOf(cell));
            if (isStock) for (const sentence of cell.wrong) ofClient.diagnostic(`not judged: ${sentence}`);
            else assert.deepEqual(cell.wrong, []);
          });
        }
      });
  },
);
