/** The gateway's processor time for a send, under `wrk`, beside that of bare Fastify for a request and of the SDK for a message. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { Producer } from '../../src/sdk/producer.ts';
import { startGateway } from '../support/gateway.ts';
import { prepareGround, TOPIC } from '../support/ground.ts';
import { run } from '../support/tarball.ts';
import type { Benchmark } from './benchmark.ts';
import { forkBeside } from './processes/forked.ts';
import { processorTimeMs } from './processes/processor-time.ts';
import { median, rounded } from './samples.ts';

const CALLERS = 64;
const GOAL_RATIO = 2;
const SIZES = { full: { rounds: 3, seconds: 4 }, tiny: { rounds: 1, seconds: 1 } } as const;
const MESSAGE = { body: 'x'.repeat(100) };
const PATH = `/v1/topics/${TOPIC}/messages`;

async function sendFor(producer: Producer, seconds: number): Promise<number> {
  const untilMs = performance.now() + 1_000 * seconds;
  let sent = 0;
  const caller = async (): Promise<void> => {
    for (; performance.now() < untilMs; sent += 1)
      if ((await producer.send(TOPIC, MESSAGE)).kind !== 'acknowledged') throw new Error('a send has failed');
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  return sent;
}

const measure: Benchmark['measure'] = async (size, progress) => {
  const { rounds, seconds } = SIZES[size];
  const { tier, close } = await prepareGround({ layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }] });
  const ours = await startGateway(tier);
  const bare = forkBeside('bare-server');
  const producer = new Producer({ nodes: tier.urls });
  writeFileSync(
    join(tier.directory, 'post.lua'),
    `wrk.method = 'POST'; wrk.body = '${JSON.stringify(MESSAGE)}'`,
  );
  const wrk = async (url: string): Promise<number> => {
    const headers = ['-H', `Authorization: Bearer ${tier.token}`, '-H', 'Content-Type: application/json'];
    const report = await run(
      tier.directory,
      'wrk',
      '-t1',
      `-c${CALLERS}`,
      `-d${seconds}`,
      '-spost.lua',
      ...headers,
      url + PATH,
    );
    if (/Non-2xx|Socket errors/.test(report)) throw new Error(report);
    return Number(/(\d+) requests in/.exec(report)?.[1]);
  };
  const cost = async (pid: number, work: () => Promise<number>) => {
    const beforeMs = processorTimeMs(pid);
    const count = await work();
    return {
      perSecond: Math.round(count / seconds),
      us: Math.round((1_000 * (processorTimeMs(pid) - beforeMs)) / count),
    };
  };
  try {
    const { url } = await bare.ask(
      { path: PATH, contentType: 'application/json', body: btoa('{}') },
      z.object({ url: z.string() }),
      30_000,
    );
    const all = [];
    // The first round warms up.
    for (let round = 0; round <= rounds; round += 1) {
      const costs = {
        gateway: await cost(ours.process.pid, () => wrk(ours.url)),
        fastify: await cost(bare.pid, () => wrk(url)),
        sdk: await cost(process.pid, () => sendFor(producer, seconds)),
      };
      progress(JSON.stringify(costs));
      if (round > 0) all.push(costs);
    }
    const figure = median(all.map(({ gateway }) => gateway.us));
    const peer = median(all.map(({ fastify, sdk }) => fastify.us + sdk.us));
    const comparedWith = 'a request to bare Fastify plus one message of the SDK';
    return {
      figure,
      peer,
      ratio: rounded(figure / peer),
      unit: 'µs',
      met: figure <= GOAL_RATIO * peer,
      goal: `at most ${GOAL_RATIO} times`,
      comparedWith,
      details: { rounds: all },
    };
  } finally {
    await Promise.all([ours.process.kill(), bare.end(), producer.close()]);
    await close();
  }
};

export const gateway: Benchmark = {
  summary: 'processor time of a send through the gateway, against bare Fastify and the SDK',
  needs: ['wrk'],
  measure,
};
