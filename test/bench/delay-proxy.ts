/** The cost of the proxies that make the layouts: the time that they add to a round trip, their processor time, and their bandwidth. */
import { z } from 'zod';
import { WAIT_LIMIT_MS } from '../support/eventually.ts';
import { createSites } from '../support/sites.ts';
import type { Benchmark, Outcome, Progress, Size } from './benchmark.ts';
import { closing, type Defer } from './closing.ts';
import {
  applyLayout,
  DISTANCE_NEEDS,
  LAYOUT_NAMES,
  LINK_NAMES,
  type Proxies,
  ROUND_TRIPS_MS,
} from './distance/layouts.ts';
import { type Forked, forkBeside } from './processes/forked.ts';
import { median, percentile, sum } from './samples.ts';
import { tableOf } from './table.ts';

const GOAL_EXCESS_MS = 1;
const MESSAGE_BYTES = 100;
const MEGABYTE = 1_000_000;
const SIZES = {
  full: { echoes: 300, megabytes: 20 },
  tiny: { echoes: 10, megabytes: 1 },
} as const satisfies Record<Size, unknown>;

async function measureLink(client: Forked, host: string, proxies: Proxies, size: Size) {
  const { echoes, megabytes } = SIZES[size];
  const echo = async (count: number, bytes: number) => {
    const beforeMs = proxies.processorMs();
    const timesMs = await client.ask({ ask: 'time', host, count, bytes }, z.array(z.number()), WAIT_LIMIT_MS);
    return { timesMs, proxyMs: proxies.processorMs() - beforeMs };
  };
  const small = await echo(echoes, MESSAGE_BYTES);
  const bulk = await echo(1, megabytes * MEGABYTE);
  // An echo crosses the link twice.
  const carriedMegabytes = 2 * megabytes;
  return {
    medianMs: median(small.timesMs),
    p99Ms: percentile(small.timesMs, 0.99),
    proxyMsPerEcho: small.proxyMs / echoes,
    megabytesPerSecond: (1_000 * carriedMegabytes) / sum(bulk.timesMs),
    proxyMsPerMegabyte: bulk.proxyMs / carriedMegabytes,
  };
}

async function measureLayouts(size: Size, progress: Progress, defer: Defer) {
  const sites = await createSites();
  defer(sites.close);
  const client = forkBeside('echo', (await sites.host('idc-a', 'client')).command);
  defer(client.end);
  const hosts = {
    betweenIdcs: await sites.host('idc-b', 'echo-b'),
    toWitness: await sites.host('witness', 'echo-w'),
  };
  for (const { address, command } of Object.values(hosts)) {
    const server = forkBeside('echo', command);
    defer(server.end);
    await server.ask({ ask: 'listen', host: address }, z.literal(true), WAIT_LIMIT_MS);
  }
  const rows = [];
  for (const layout of LAYOUT_NAMES)
    for (const link of LINK_NAMES) {
      const measured = await closing(async (deferProxy) =>
        measureLink(client, hosts[link].address, await applyLayout(sites, layout, deferProxy), size),
      );
      rows.push({ layout, link, nominalMs: ROUND_TRIPS_MS[layout][link], ...measured });
      progress(`${layout}, ${link}: a round trip takes ${measured.medianMs.toFixed(2)} ms`);
    }
  return rows;
}

async function measure(size: Size, progress: Progress): Promise<Outcome> {
  const rows = await closing((defer) => measureLayouts(size, progress, defer));
  const undelayed = rows.find(({ medianMs, nominalMs }) => medianMs < nominalMs);
  if (undelayed !== undefined)
    throw new Error(`a link is quicker than its layout says: ${JSON.stringify(undelayed)}`);
  const figure =
    rows.find(({ layout, link }) => layout === 'usual' && link === 'betweenIdcs')?.medianMs ?? Number.NaN;
  const peer = ROUND_TRIPS_MS.usual.betweenIdcs;
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: 'ms',
    met: rows.every(({ medianMs, nominalMs }) => medianMs - nominalMs <= GOAL_EXCESS_MS),
    goal: `every median round trip is at most ${GOAL_EXCESS_MS} ms longer than its layout says`,
    comparedWith: 'the nominal round trip between the IDCs of the usual layout',
    details: { rows },
    table: tableOf(rows),
  };
}

export const delayProxy: Benchmark = {
  summary: 'the real round trips of each layout, and what the delaying proxies cost',
  needs: DISTANCE_NEEDS,
  measure,
};
