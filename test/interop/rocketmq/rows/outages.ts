/**
 * What each failure costs the layout of `docs/concepts/two-datacentres.md`. Every outage strikes the first set or its IDC, and lasts
 * until the producers go on or have waited for a long time. The page's table is made of these rows.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { eventually } from '../../../support/eventually.ts';
import type { Broker } from '../broker.ts';
import { CLIENT_IDC, type RocketmqGround } from '../ground.ts';
import type { Findings, Row } from '../row.ts';
import { acknowledged, type Flow, longestGapMs, type Traffic, trafficOn } from '../traffic.ts';

/** The shortest time lets a tier do whatever it would do. A producer that stands still after the longest waits for the repair. */
const LASTS_MS = { shortest: 8_000, longest: 25_000 } as const;
/** A producer goes on if it had a SEND_OK within this time. A send to a silent broker takes three seconds. */
const GOES_ON_WITHIN_MS = { early: 500, atLast: 5_000 } as const;

export const OUTAGE_FIGURES = {
  both: 'both sets from idc-b',
  remote: 'set-a from idc-b',
  local: 'set-a from idc-a',
  failed: 'sends that failed',
  lost: 'SEND_OK lost',
} as const;

type Outage = {
  readonly name: string;
  readonly what: string;
  readonly strike: (ground: RocketmqGround, master: Broker) => Promise<unknown>;
  /** Producers that have to go on while it lasts. */
  readonly goOn: readonly ('both' | 'remote' | 'local')[];
};

const EVERY_PRODUCER = ['both', 'remote', 'local'] as const;

const OUTAGES: readonly Outage[] = [
  {
    name: 'master',
    what: "the master's process",
    strike: (_, master) => master.kill(),
    goOn: EVERY_PRODUCER,
  },
  {
    name: 'slave',
    what: 'the process of its slave in idc-b',
    strike: async ({ brokers }, { place }) =>
      brokers.find((one) => one.place.set === place.set && one.place.idc !== place.idc)?.kill(),
    goOn: EVERY_PRODUCER,
  },
  {
    name: 'machine',
    what: "the master's machine",
    strike: async ({ sites }, master) => {
      await sites.cut(master.host.name, ['idc-a', 'idc-b', 'witness']);
      await master.kill();
    },
    goOn: EVERY_PRODUCER,
  },
  {
    name: 'node',
    what: 'the leading node',
    strike: async (ground) => (await ground.leading()).kill(),
    goOn: EVERY_PRODUCER,
  },
  {
    name: 'witness',
    what: 'the witness',
    strike: ({ sites }) => sites.cut('witness', ['idc-a', 'idc-b']),
    goOn: EVERY_PRODUCER,
  },
  {
    name: 'link',
    what: 'the link between the IDCs',
    strike: ({ sites }) => sites.cut('idc-a', 'idc-b'),
    goOn: ['both', 'local'],
  },
  {
    name: 'site',
    what: 'all of idc-a',
    strike: async ({ sites, brokers, tier }) => {
      await sites.cut('idc-a', ['idc-b', 'witness']);
      await Promise.all([
        ...brokers.filter(({ place }) => place.idc === 'idc-a').map((broker) => broker.kill()),
        ...tier.nodes.filter(({ site }) => site === 'idc-a').map((node) => node.kill()),
      ]);
    },
    goOn: ['both', 'remote'],
  },
];

const hasSentWithin = (flow: Flow, withinMs: number): boolean =>
  Date.now() - (acknowledged(flow).at(-1)?.atMs ?? 0) < withinMs;

const flowsOf = (traffic: Traffic): Record<Outage['goOn'][number], Flow> => ({
  both: traffic.everywhere,
  remote: traffic.of('set-a'),
  local: traffic.far,
});

/** Lets the outage last, and notes how long each producer had no SEND_OK. */
async function watch(outage: Outage, traffic: Traffic, fromMs: number, findings: Findings): Promise<void> {
  const flows = flowsOf(traffic);
  await pause(LASTS_MS.shortest);
  await eventually(
    'the producers go on',
    () =>
      Date.now() - fromMs > LASTS_MS.longest ||
      Object.values(flows).every((flow) => hasSentWithin(flow, GOES_ON_WITHIN_MS.early)),
  );
  const toMs = Date.now();
  for (const key of EVERY_PRODUCER) {
    const goesOn = hasSentWithin(flows[key], GOES_ON_WITHIN_MS.atLast);
    if (goesOn) findings.figure(OUTAGE_FIGURES[key], longestGapMs(flows[key], fromMs, toMs), 'ms');
    else findings.figure(OUTAGE_FIGURES[key], 'until repair');
    findings.expect(goesOn || !outage.goOn.includes(key), `${OUTAGE_FIGURES[key]} does not go on`);
  }
  const { agent, name } = flows.both;
  const failed = agent.sentBy(name).filter(({ atMs, status }) => atMs >= fromMs && status !== 'SEND_OK');
  findings.figure(OUTAGE_FIGURES.failed, failed.length);
}

/** Reads back what was acknowledged since `fromMs`. The producers rest, so that nothing is under way. */
async function countLost(ground: RocketmqGround, traffic: Traffic, fromMs: number): Promise<number> {
  let lost = 0;
  await traffic.rests(async () => {
    for (const flow of [...Object.values(flowsOf(traffic)), traffic.of('set-b')]) {
      const held = (await ground.agents[CLIENT_IDC].read(flow.topic)).get(flow.name) ?? new Set();
      lost += acknowledged(flow).filter(({ n, atMs }) => atMs >= fromMs && !held.has(n)).length;
    }
  });
  return lost;
}

async function tryOutage(outage: Outage, ground: RocketmqGround, findings: Findings): Promise<void> {
  const traffic = await trafficOn(ground);
  await traffic.rests(() => ground.begin());
  const calmMs = traffic.begins(`outage-${outage.name}`);
  await traffic.allSend();
  const master = await ground.master('set-a');
  const fromMs = Date.now();
  try {
    await outage.strike(ground, master);
    await watch(outage, traffic, fromMs, findings);
  } finally {
    await ground.repair();
  }
  const byHand = await ground.settle();
  if (byHand.length > 0) findings.figure('restarted by hand', byHand.length);
  const lost = await countLost(ground, traffic, calmMs);
  findings.figure(OUTAGE_FIGURES.lost, lost);
  findings.expect(lost === 0, `${lost} messages with SEND_OK are gone`);
}

export const OUTAGE_ROWS: readonly Row[] = OUTAGES.map((outage) => ({
  name: `outage-${outage.name}`,
  what: outage.what,
  run: (ground, findings) => tryOutage(outage, ground, findings),
}));
