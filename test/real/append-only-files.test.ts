/** What checkpoints rely on, on real servers: the sizes of append-only files still compare after rewrites and a restart. */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { test } from 'node:test';
import { must } from '../../src/core/primitives/assert.ts';
import { epoch } from '../../src/core/primitives/identifiers.ts';
import { nextCheckpoint } from '../../src/core/promotion/checkpoint.ts';
import { doubtAboutDisk, leadOf } from '../../src/core/promotion/holdings.ts';
import type { Checkpoint } from '../../src/core/state/groups/restart-state.ts';
import { parseInfo, serverReport } from '../../src/redis/info-report.ts';
import { B1, group, M } from '../core/promotion/group-fixture.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { startRedis } from '../support/redis-server.ts';

test('files that were rewritten under traffic tell after a restart who lacks which bytes', async (context) => {
  const config = ['appendonly yes', 'appendfsync no', 'repl-diskless-sync-delay 0'];
  const master = await startRedis({ config });
  const slave = await startRedis({ config: [...config, `replicaof 127.0.0.1 ${master.port}`] });
  context.after(() => Promise.all([master.stop(), slave.stop()]));
  const patient = { maxRetriesPerRequest: null };
  const writer = master.client(patient);
  const reader = slave.client(patient);
  const reportOf = async (client: typeof writer) =>
    must(serverReport(parseInfo(await client.info())), 'a report');
  const readBoth = async () =>
    [
      { replica: M, report: await reportOf(writer) },
      { replica: B1, report: await reportOf(reader) },
    ] as const;
  let checkpoint: Checkpoint | undefined;
  const writeUntilRewritten = () =>
    eventually('no rewrite is under way', async () => {
      await writer.multi().xadd('queue', '*', 'body', 'x'.repeat(100)).set('lease', 'x', 'EX', 600).exec();
      await writer.wait(1, WAIT_LIMIT_MS);
      const reads = await readBoth();
      checkpoint = nextCheckpoint(checkpoint, { epoch: epoch(1), syncSetVersion: 1, master: M }, reads);
      return reads.every(
        ({ report }) =>
          report.disk?.appendOnlyFile?.isRewriting === false && report.offset === reads[0].report.offset,
      );
    });
  await eventually('the slave follows', async () => (await reportOf(reader)).follows?.linkUp === true);
  await writeUntilRewritten();
  for (const client of [writer, reader]) {
    await client.bgrewriteaof();
    await writeUntilRewritten();
  }
  await slave.kill();
  await writer.set('last', 'write');
  await master.kill();
  for (const server of [master, slave]) {
    appendFileSync(server.configFile, 'replicaof 127.0.0.1 1\n');
    await server.start();
  }

  const reads = await readBoth();
  const seen = group({ checkpoint });
  assert.deepEqual(
    reads.map((read) => [read.report.offset, doubtAboutDisk(seen, read, reads)]),
    [
      [0n, null],
      [0n, null],
    ],
  );
  const bytes = '*3\r\n$3\r\nset\r\n$4\r\nlast\r\n$5\r\nwrite\r\n'.length;
  assert.deepEqual(leadOf(seen, ...reads), { by: 'file', bytes });
});
