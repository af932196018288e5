/**
 * The rate of sends through the gateway under `wrk`, beside that of the SDK with as many callers. Bare Fastify shows what
 * HTTP alone costs.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { Producer } from '../../src/sdk/producer.ts';
import { startGateway } from '../support/gateway.ts';
import { prepareGround, TOPIC } from '../support/ground.ts';
import { run } from '../support/tarball.ts';
import type { Benchmark, Outcome } from './benchmark.ts';
import { forkBeside } from './processes/forked.ts';
import { processorTimeMs } from './processes/processor-time.ts';
import { median } from './samples.ts';
import { tableOf } from './table.ts';

const CALLERS = 64;
const GOAL_RATIO = 0.4;
const SIZES = { full: { rounds: 3, seconds: 4 }, tiny: { rounds: 1, seconds: 1 } } as const;
const MESSAGE = { body: 'x'.repeat(100) };
const PATH = `/v1/topics/${TOPIC}/messages`;
const SENDERS = ['gateway', 'fastify', 'sdk'] as const;

/** `us` is the processor time of one send. */
type Cost = { readonly perSecond: number; readonly us: number };
type Round = Readonly<Record<(typeof SENDERS)[number], Cost>>;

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

function rowOf(rounds: readonly Round[], sender: keyof Round) {
  const rates = rounds.map((round) => round[sender].perSecond);
  return {
    sender,
    perSecond: median(rates),
    worstPerSecond: Math.min(...rates),
    processorUs: median(rounds.map((round) => round[sender].us)),
  };
}

function outcomeOf(rounds: readonly Round[]): Outcome {
  const rows = SENDERS.map((sender) => rowOf(rounds, sender));
  const figure = rowOf(rounds, 'gateway').perSecond;
  const peer = rowOf(rounds, 'sdk').perSecond;
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: 'messages/s',
    met: figure / peer >= GOAL_RATIO,
    goal: `at least ${GOAL_RATIO} of the SDK's rate`,
    comparedWith: `the SDK with ${CALLERS} callers`,
    details: { rows, rounds },
    table: tableOf(rows),
  };
}

const measure: Benchmark['measure'] = async (size, progress, selection) => {
  const rounds = selection.rounds ?? SIZES[size].rounds;
  const seconds = selection.seconds ?? SIZES[size].seconds;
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
  const cost = async (pid: number, work: () => Promise<number>): Promise<Cost> => {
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
    const all: Round[] = [];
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
    return outcomeOf(all);
  } finally {
    await Promise.all([ours.process.kill(), bare.end(), producer.close()]);
    await close();
  }
};

export const gateway: Benchmark = {
  summary: 'rate and processor time of sends through the gateway, against the SDK and bare Fastify',
  needs: ['wrk'],
  options: ['seconds', 'rounds'],
  measure,
};
