/**
 * A master fails while a slave is far behind a narrow line. A relay in front of the master stands for the line's
 * buffers: it goes on delivering what the master has sent, and passes the end of the connection on only after that.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../src/core/primitives/assert.ts';
import { eventually } from '../support/eventually.ts';
import { operate, prepareGround } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { freePort } from '../support/ports.ts';

longFile('faults');

const NARROW = { bytes: 1_000, everyMs: 50 } as const;
/** The narrow line needs over four minutes for these writes. */
const WRITES = 5_000;
const VALUE = 'x'.repeat(1_000);
/** Longer than the group's detection time and its busy timeout. */
const PARTITION_MS = 8_000;
/** Longer than a probe's timeout. */
const HANG_MS = 2_000;

type Line = {
  masterPort: number;
  narrowSlavePort: number;
  hasDrained: boolean;
  /** The newest connection of each slave, by the slave's port. */
  readonly slaveLinks: Map<number, Socket>;
  /** Nothing that the master sends arrives, except at the slave behind the narrow line. */
  isPartitioned: boolean;
};

function relay(line: Line, client: Socket): void {
  const master = connect(line.masterPort, '127.0.0.1');
  let slavePort: number | null = null;
  client.on('data', (chunk) => {
    const announced = /listening-port\r\n\$\d+\r\n(\d+)/.exec(chunk.toString('latin1'));
    if (announced !== null) {
      slavePort = Number(announced[1]);
      line.slaveLinks.set(slavePort, client);
    }
    if (master.writable) master.write(chunk);
  });
  let delivered = Promise.resolve();
  const deliver = async (chunk: Buffer): Promise<void> => {
    if (slavePort !== line.narrowSlavePort) {
      if (!line.isPartitioned) client.write(chunk);
      return;
    }
    for (let from = 0; from < chunk.length && !client.destroyed; from += NARROW.bytes) {
      client.write(chunk.subarray(from, from + NARROW.bytes));
      await sleep(NARROW.everyMs);
    }
  };
  master.on('data', (chunk) => {
    delivered = delivered.then(() => deliver(chunk));
  });
  master.on('close', () => {
    void delivered.then(() => {
      line.hasDrained ||= slavePort === line.narrowSlavePort && !client.destroyed;
      client.end();
    });
  });
  client.on('close', () => master.destroy());
  for (const socket of [client, master]) socket.on('error', () => undefined);
}

async function openLine(t: TestContext) {
  const line: Line = {
    masterPort: 0,
    narrowSlavePort: 0,
    hasDrained: false,
    slaveLinks: new Map(),
    isPartitioned: false,
  };
  const port = await freePort();
  const server = createServer({ noDelay: true }, (client) => relay(line, client)).listen(port, '127.0.0.1');
  t.after(() => void server.close());
  await once(server, 'listening');
  return { line, address: `127.0.0.1:${port}`, refuseConnections: () => server.close() };
}

/** A group whose slave beside the master holds all writes, while the other slave has just begun to receive them. */
async function groupWithSlowSlave(t: TestContext) {
  const { line, address, refuseConnections } = await openLine(t);
  const ground = await prepareGround({
    layout: [{ group: 'orders', sites: ['idc-a', 'idc-a', 'idc-b'] }],
    policy: 'any-one',
    addressOf: ({ id, redis }) => {
      if (id !== 'orders-1') return redis.address;
      line.masterPort = redis.port;
      return address;
    },
  });
  t.after(() => ground.close());
  const [master, near, far] = must(ground.groups[0], 'a group').servers;
  assert.ok(master && near && far);
  const { epoch } = await ground.group('orders');

  line.narrowSlavePort = far.redis.port;
  const writer = master.redis.client({ retryStrategy: null }).on('error', () => undefined);
  await writer.pipeline(Array.from({ length: WRITES }, () => ['rpush', 'orders', VALUE])).exec();
  assert.equal(await writer.wait(1, 0), 1);
  return { ground, line, refuseConnections, master, near, epoch };
}

test('a killed master is replaced by the slave beside it, while the other slave still receives', async (t) => {
  const { ground, line, refuseConnections, master, near, epoch } = await groupWithSlowSlave(t);
  // The nodes give up their connections to a master that hangs, and so never see them end.
  line.isPartitioned = true;
  await sleep(HANG_MS);
  refuseConnections();
  await master.redis.kill();
  const killedMs = performance.now();

  await eventually('the group has a new master', async () => (await ground.group('orders')).epoch > epoch);
  t.diagnostic(`replaced after ${Math.round(performance.now() - killedMs)} ms`);
  assert.equal(line.hasDrained, false);
  const successor = near.redis.client();
  assert.equal((await successor.role())[0], 'master');
  assert.equal(await successor.llen('orders'), WRITES);
});

test('a silent master stays as long as the slow slave receives from it', async (t) => {
  const { ground, line, master, near, epoch } = await groupWithSlowSlave(t);
  line.isPartitioned = true;
  line.slaveLinks.get(near.redis.port)?.destroy();
  await sleep(PARTITION_MS);
  await eventually('an alert says why the failover is held back', async () =>
    (await operate(ground, 'alerts')).includes('orders-3 received from it since'),
  );
  assert.equal((await ground.group('orders')).epoch, epoch);
  assert.equal((await master.redis.client().role())[0], 'master');
});
