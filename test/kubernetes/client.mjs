/**
 * The application in the client's pod. `connection.mjs` is the guide's configuration of ioredis. The client writes without a
 * pause, and every two seconds reads back all that was ever acknowledged. It then prints its totals as a line of JSON.
 * With the variable GATEWAY, it sends messages to that URL instead of writing by itself.
 */
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { redis } from './connection.mjs';

const { GATEWAY, GATEWAY_TOKEN, STREAM } = process.env;
const WRITE_EVERY_MS = 50;
const READ_EVERY_MS = 2_000;
const WAIT_MS = 500;
/** With two servers in each IDC, two slaves always include one in the other IDC. */
const WAIT_COUNT = 2;

const totals = { acknowledged: 0, failed: 0, readBack: 0, lost: 0, lastError: '' };
const acknowledged = [];

function noteError(error) {
  totals.lastError = error.message;
}

const nodes = redis.options.sentinels.map(({ host, port }) =>
  new Redis({
    host,
    port,
    tls: { ca: readFileSync('/etc/shop/ca.crt') },
    password: redis.options.sentinelPassword,
    enableReadyCheck: false,
    enableOfflineQueue: false,
    commandTimeout: WAIT_MS * 4,
  }).on('error', noteError),
);

/** Asks the nodes how many slaves the master with this run id needs now, which is fewer in a degraded group. */
const countNow = (runId) =>
  Promise.any(
    nodes.map(async (node) => {
      const answer = await node.call('SENTINEL', 'MASTER', 'main');
      const field = (name) => (Array.isArray(answer) ? answer[answer.indexOf(name) + 1] : answer[name]);
      if (field('runid') !== runId || !/^\d+$/.test(field('wait-count-now'))) throw new Error('no count');
      return Number(field('wait-count-now'));
    }),
  );

async function writeAndWait(id) {
  const { stream } = redis;
  const [, copies] = await Promise.all([redis.sadd('written', id), redis.wait(WAIT_COUNT, WAIT_MS)]);
  if (copies >= WAIT_COUNT) return;
  const count = await countNow(/run_id:(\w+)/.exec(await redis.info('server'))[1]);
  // WAIT on a new connection would not cover the write.
  if ((await redis.wait(count, WAIT_MS)) < count || redis.stream !== stream)
    throw new Error('too few copies');
}

/** Each message has a new connection, so the Service chooses a gateway each time. */
const send = (id) =>
  new Promise((resolve, reject) => {
    const headers = { authorization: `Bearer ${GATEWAY_TOKEN}` };
    request(GATEWAY, { method: 'POST', headers, agent: false }, async (answer) => {
      const text = (await answer.toArray().catch(() => [])).join('');
      if (answer.statusCode === 200 && text.includes('"acknowledged"')) resolve();
      else reject(new Error(`${answer.statusCode} ${text}`));
    })
      .on('error', reject)
      .end(JSON.stringify({ body: id }));
  });

async function keepWriting() {
  for (let nth = 0; ; nth += 1) {
    const id = `id-${nth}`;
    try {
      await (GATEWAY ? send(id) : writeAndWait(id));
      totals.acknowledged = acknowledged.push(id);
    } catch (error) {
      totals.failed += 1;
      noteError(error);
    }
    await sleep(WRITE_EVERY_MS);
  }
}

async function readBack() {
  const expected = [...acknowledged];
  const found = GATEWAY ? (await redis.xrange(STREAM, '-', '+')).flat(2) : await redis.smembers('written');
  const stored = new Set(found);
  totals.lost = Math.max(totals.lost, expected.filter((id) => !stored.has(id)).length);
  totals.readBack = expected.length;
}

async function keepReading() {
  for (;;) {
    await readBack().catch(noteError);
    console.log(JSON.stringify(totals));
    await sleep(READ_EVERY_MS);
  }
}

await Promise.all([keepWriting(), keepReading()]);
