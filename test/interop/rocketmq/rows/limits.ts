/** Brokers with our hook hold stock producers to a topic's rate limit. The producers' own counts are the measure. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { watchUsage } from '../../../bench/fleet/usage.ts';
import { median } from '../../../bench/samples.ts';
import { eventually } from '../../../support/eventually.ts';
import { runPollux } from '../../../support/pollux-process.ts';
import { environmentOf } from '../../../support/tier.ts';
import type { Agent } from '../agent.ts';
import { Broker } from '../broker.ts';
import type { GroundPlan, RocketmqGround } from '../ground.ts';
import { apply, hookedGround, pollux, polluxOf } from '../near/ground.ts';
import type { Findings, Row } from '../row.ts';

/** The rate limit in messages a second. It is far below what one producer can send, even on a busy machine. */
const LIMIT = 50;
const WINDOW_MS = 30_000;
const TOLERANCE = 0.1;
const QUEUES = { 'set-a': 2, 'set-b': 2 } as const;
const CODES = { systemBusy: '2', rateLimited: '29429' } as const;

const countsSchema = z.object({
  sent: z.int(),
  failed: z.int(),
  causes: z.array(z.string()),
  atMs: z.number(),
});

type FloodOptions = {
  readonly client?: 'stock' | 'library';
  readonly pauseMs?: number;
  readonly batch?: number;
};

/** Starts a producer, by default a stock one that sends as fast as it can. Returns after its first message is stored. */
async function flood(
  agent: Agent,
  topic: string,
  { client = 'stock', pauseMs = 0, batch = 1 }: FloodOptions = {},
) {
  const name = `${topic}-${client}`;
  const counts = async () => countsSchema.parse(await agent.ask('flood', 'counts', name));
  const grows = async (count: 'sent' | 'failed'): Promise<void> => {
    const before = (await counts())[count];
    await eventually(`${name} has ${count} more`, async () => (await counts())[count] > before);
  };
  await agent.ask('flood', 'start', name, topic, client, pauseMs, batch);
  await grows('sent');
  return {
    counts,
    grows,
    stop: () => agent.ask('flood', 'stop', name),
    async measure(forMs = WINDOW_MS) {
      const before = await counts();
      await sleep(forMs);
      const after = await counts();
      return {
        perSecond: (1_000 * (after.sent - before.sent)) / (after.atMs - before.atMs),
        failed: after.failed - before.failed,
      };
    },
  };
}

function expectLimit(findings: Findings, what: string, perSecond: number): void {
  findings.figure(what, perSecond.toFixed(1), `of ${LIMIT}/s`);
  findings.expect(
    Math.abs(perSecond / LIMIT - 1) <= TOLERANCE,
    `${what}: ${perSecond} a second, at a limit of ${LIMIT}`,
  );
}

export const doctorOutput = async (ground: RocketmqGround): Promise<string> =>
  (await runPollux(['doctor'], environmentOf(polluxOf(ground)))).stdout;

export const doctorSays = (ground: RocketmqGround, line: RegExp) =>
  eventually('doctor names the brokers with the hook', async () => {
    assert.match(await doctorOutput(ground), line);
    return true;
  });

const ownerHearsOfRefusals = (ground: RocketmqGround, producer: Agent) =>
  eventually("the owner's alert has the count and the producer's address", async () => {
    const alerts = JSON.stringify((await polluxOf(ground).call('GET', '/v1/alerts')).body);
    const [, host] = /refused \d+ messages of topic flooded .*? came from (\S+) /.exec(alerts) ?? [];
    assert.equal(host, producer.host.address, alerts);
    return true;
  });

const limited = (perSecond = LIMIT) => ({ queues: QUEUES, limits: { perSecond } });

async function holdsStockProducers(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { 'idc-a': inA, 'idc-b': inB } = ground.agents;
  await apply(ground, 'careless', {
    topics: { flooded: limited(), batched: limited(), beside: { queues: QUEUES } },
  });
  await doctorSays(ground, /ok +rate limits +enforced by 4 of 4/);
  const producers = await Promise.all([
    flood(inA, 'flooded'),
    flood(inB, 'batched', { batch: 10, pauseMs: 20 }),
    flood(inA, 'beside', { pauseMs: 10 }),
  ]);
  const [single, batches, beside] = producers;
  const judge = async (when: string): Promise<void> => {
    await Promise.all([single.grows('failed'), batches.grows('failed')]);
    const [one, many, other] = await Promise.all([single.measure(), batches.measure(), beside.measure()]);
    expectLimit(findings, `stored ${when}`, one.perSecond);
    findings.figure('refused', one.failed);
    findings.expect(one.failed > 0, `${when}, the producer was too slow to reach the limit`);
    expectLimit(findings, 'in batches', many.perSecond);
    findings.expect(
      other.failed === 0 && other.perSecond > 0,
      `${when}, ${other.failed} sends to another topic failed`,
    );
  };
  try {
    await judge('at first');
    assert.ok((await single.counts()).causes.includes(CODES.systemBusy));
    await ownerHearsOfRefusals(ground, inA);
    const former = await ground.master('set-a');
    await former.kill();
    await eventually('set-a has a new master', async () => (await ground.master('set-a')) !== former);
    await beside.grows('sent');
    await judge('after a failover');
  } finally {
    await Promise.all(producers.map(({ stop }) => stop()));
    await ground.repair();
  }
}

async function sharesWithLibrary(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { 'idc-a': inA, 'idc-b': inB } = ground.agents;
  await ground.begin();
  await apply(ground, 'mixed', { topics: { paced: limited(), shared: limited(), scarce: limited(1) } });
  const producers = await Promise.all([
    flood(inA, 'paced', { client: 'library', batch: 2 }),
    flood(inA, 'shared', { client: 'library' }),
    flood(inB, 'shared', { pauseMs: 2 }),
    // At one message a second, a batch of ten uses up the limit for ten seconds. That is longer than all attempts of
    // the next send may wait.
    flood(inA, 'scarce', { client: 'library', batch: 10 }),
  ]);
  const [paced, library, stock, starved] = producers;
  const judge = async (when: string): Promise<void> => {
    const [alone, own, other] = await Promise.all([paced.measure(), library.measure(), stock.measure()]);
    expectLimit(findings, `the library alone ${when}`, alone.perSecond);
    expectLimit(findings, 'together with a stock producer', own.perSecond + other.perSecond);
    findings.expect(alone.failed + own.failed === 0, `${when}, sends of the library were refused`);
  };
  try {
    await Promise.all([stock.grows('failed'), starved.grows('failed')]);
    await judge('with the tier');
    const { causes } = await starved.counts();
    assert.ok(
      causes.includes(CODES.rateLimited) && !causes.includes('RemotingTooMuchRequestException'),
      String(causes),
    );
    await Promise.all(ground.tier.nodes.map((node) => node.kill()));
    await judge('without the tier');
    await ground.repair();
    await apply(ground, 'mixed', { topics: { shared: { queues: QUEUES } } });
    await eventually('the limit is lifted', async () => (await stock.measure(2_000)).failed === 0);
  } finally {
    await Promise.all(producers.map(({ stop }) => stop()));
    await ground.repair();
  }
}

/** The master is frozen for more than a second again and again, so that sends are slow. */
async function reportsSlowSends(ground: RocketmqGround): Promise<void> {
  await apply(ground, 'sluggish', { topics: { sluggish: { queues: { 'set-b': 1 } } } });
  const producer = await flood(ground.agents['idc-b'], 'sluggish', { client: 'library', pauseMs: 200 });
  const pid = (await ground.master('set-b')).pid();
  await eventually('the report names the slow sender', async () => {
    process.kill(pid, 'SIGSTOP');
    await sleep(1_300);
    process.kill(pid, 'SIGCONT');
    assert.match(
      await pollux(ground, 'inspect', '--owner', 'team-sluggish'),
      /producer sluggish-library.* sends took over 800 ms/s,
    );
    return true;
  }).finally(producer.stop);
}

const COST_ROUNDS = 7;
const SINGLE = { version: 'newest', idcs: ['idc-b'], fixedRoles: true } as const;
const oneWithHook = (): GroundPlan => ({
  sets: [
    { ...SINGLE, name: 'set-a', hasHook: true },
    { ...SINGLE, name: 'set-b' },
  ],
});

/**
 * Compares the throughput and processor time of a broker with the hook and one without it. They are flooded in turn,
 * each on a topic whose limit is never reached.
 */
async function comparesCost(ground: RocketmqGround, findings: Findings): Promise<void> {
  const on = (set: string) => ({ ...limited(1_000_000), queues: { [set]: 4 } });
  await apply(ground, 'cost', { topics: { 'on-set-a': on('set-a'), 'on-set-b': on('set-b') } });
  await doctorSays(ground, /advice +rate limits +They are enforced by 1 of 2.* to set-b \(/);
  const rounds: { broker: Broker; perSecond: number; micros: number }[] = [];
  for (let round = 0; round < COST_ROUNDS; round += 1)
    for (const broker of ground.brokers) {
      const producer = await flood(ground.agents['idc-b'], `on-${broker.place.set}`);
      const usage = watchUsage([broker.pid()]);
      const { perSecond, failed } = await producer.measure(4_000);
      rounds.push({ broker, perSecond, micros: (10_000 * (usage()[0]?.percent ?? 0)) / perSecond });
      findings.expect(failed === 0, `${broker.name} refused ${failed} sends below the limit`);
      await producer.stop();
    }
  for (const broker of ground.brokers) {
    const of = (figure: 'perSecond' | 'micros'): number =>
      Math.round(median(rounds.flatMap((one) => (one.broker === broker ? one[figure] : []))));
    findings.figure(
      broker.place.hasHook ? 'with the hook' : 'without',
      `${of('perSecond')}/s at ${of('micros')} µs of the broker`,
    );
  }
}

async function leavesRelease4Alone(ground: RocketmqGround, findings: Findings): Promise<void> {
  const place = { ...(await ground.master('set-a')).place, set: 'set-old', version: 'naming' } as const;
  const broker = new Broker(
    await ground.sites.host(place.idc, place.set),
    place,
    ground.jars,
    ground.directory,
  );
  try {
    await broker.start();
    await apply(ground, 'old', { topics: { unenforced: { ...limited(1), queues: { [place.set]: 1 } } } });
    await doctorSays(ground, /advice +rate limits.*set-old \(/);
    const producer = await flood(ground.agents['idc-b'], 'unenforced', { pauseMs: 10 });
    findings.expect(
      (await producer.measure(3_000).finally(producer.stop)).failed === 0,
      'the broker refused sends',
    );
  } finally {
    await broker.kill();
  }
}

const onHooked = { at: 'pollux', alone: true, ground: hookedGround } as const;
const onPair = { at: 'pollux', alone: true, ground: oneWithHook } as const;

export const LIMIT_ROWS: readonly Row[] = [
  {
    ...onHooked,
    name: 'limit-stock',
    what: 'brokers hold stock producers to a limit, also after a failover',
    run: holdsStockProducers,
  },
  {
    ...onHooked,
    name: 'limit-library',
    what: 'the library is not limited twice, and shares outlast the tier',
    run: sharesWithLibrary,
  },
  {
    ...onHooked,
    name: 'limit-slow-sends',
    what: "the weekly report names a slow sender to its topic's owner",
    run: reportsSlowSends,
  },
  { ...onPair, name: 'limit-cost', what: 'a broker with the hook beside one without it', run: comparesCost },
  {
    ...onPair,
    name: 'limit-release-4',
    what: 'a broker of release 4 runs with the jar, and limits nothing',
    run: leavesRelease4Alone,
  },
];
