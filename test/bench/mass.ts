/**
 * The IDC with the masters of a hundred Redis groups is lost, together with its node or Sentinel. The benchmark asks each
 * surviving slave directly for a write, so no client's delay counts. Every round starts new processes, as a real loss finds a
 * tier that has never failed over so many groups.
 */
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import type { RedisServer } from '../support/redis-server.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing } from './closing.ts';
import { DISTANCE_NEEDS, describeLayout } from './distance/layouts.ts';
import { leaderSiteOfRound } from './distance/leader.ts';
import { recoveryPlot } from './distance/recovery-plot.ts';
import {
  arrange,
  leaderSiteOf,
  type RedisSites,
  SENTINELS,
  startRedisSites,
} from './distance/redis-sites.ts';
import { processorTimeMs } from './processes/processor-time.ts';
import { median } from './samples.ts';
import { tableOf } from './table.ts';
import type { PolluxSystem } from './writing/pollux-system.ts';
import { addressOf } from './writing/sentinel-system.ts';

const GOALS = { lastRatio: 0.4, firstMs: 1_000, processorMsPerGroup: 12 } as const;
const SIZES = {
  full: { groups: 100, rounds: 4, restMs: 20_000 },
  tiny: { groups: 3, rounds: 1, restMs: 2_000 },
} as const satisfies Record<Size, unknown>;
const WRITE_EVERY_MS = 100;
const RECONNECT_MS = 20;
const GIVE_UP_MS = 60_000;
const STATUS_EVERY_MS = 250;

type Loss = {
  readonly label: string;
  /** When each group took its first write, in rising order. A group that never did has Infinity. */
  readonly timesMs: readonly number[];
  /** The processor time of the busier surviving node or Sentinel, until the last group took a write. */
  readonly processorMsPerGroup: number;
  readonly proxyMs: number;
  /** The most full resyncs that ran at once after the IDC returned. NaN under Sentinel, which has no such limit. */
  readonly resyncsAtOnce: number;
};

/** Tries writes on one connection until it closes. A bare socket takes less of the shared processors than a client library. */
function takesWrite(server: RedisServer, deadlineMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(addressOf(server));
    const write = (): void => {
      if (performance.now() > deadlineMs) socket.destroy();
      else socket.write('SET written 1\r\n');
    };
    const timer = setInterval(write, WRITE_EVERY_MS);
    socket.once('connect', write);
    socket.on('data', (reply) => {
      if (!reply.includes('+OK')) return;
      resolve(true);
      socket.destroy();
    });
    // A promotion closes the connections of clients, and the caller then connects again.
    socket.on('error', () => undefined);
    socket.once('close', () => {
      clearInterval(timer);
      resolve(false);
    });
  });
}

async function firstWriteAfterMs(server: RedisServer, lostAtMs: number): Promise<number> {
  const deadlineMs = lostAtMs + GIVE_UP_MS;
  while (performance.now() < deadlineMs) {
    if (await takesWrite(server, deadlineMs)) return Math.round(performance.now() - lostAtMs);
    await pause(RECONNECT_MS);
  }
  return Number.POSITIVE_INFINITY;
}

async function mostResyncsUntilWhole(pollux: PolluxSystem): Promise<number> {
  let most = 0;
  const timer = setInterval(async () => {
    const status = await pollux.admin.call('status', {});
    if (status.ok) most = Math.max(most, status.value.recovery.resyncing);
  }, STATUS_EVERY_MS);
  await pollux.whole().finally(() => clearInterval(timer));
  return most;
}

function labelOf(leaderSite: string | null): string {
  if (leaderSite === null) return 'Sentinel';
  return leaderSite === 'idc-a' ? 'pollux, leader lost too' : 'pollux, leader survives';
}

async function loseIdc(redis: RedisSites, progress: Progress): Promise<Loss> {
  const { system, pollux, sites, proxies } = redis;
  const isLost = ({ site }: { readonly site: string }): boolean => site === 'idc-a';
  for (const target of system.targets)
    if (!isLost(await system.masterOf(target)))
      throw new Error(`${target} has failed over before the IDC was lost`);
  const label = labelOf(await leaderSiteOf(redis));
  const lostProcesses = [
    ...system.watchers.filter(isLost).map((watcher) => watcher.process),
    ...system.servers.filter(isLost).map((server) => server.redis),
  ];
  const slaves = system.servers.filter((server) => !isLost(server));
  const survivors = system.watchers
    .filter((watcher) => !isLost(watcher))
    .map((watcher) => watcher.process.pid())
    .map((pid) => ({ pid, beforeMs: processorTimeMs(pid) }));
  const proxyBeforeMs = proxies.processorMs();
  const lostAtMs = performance.now();
  const cut = await sites.cut('idc-a', ['idc-b', 'witness']);
  // The processes of a lost IDC must not take processor time from the survivors.
  for (const lost of lostProcesses) lost.signal('SIGSTOP');
  const timesMs = await Promise.all(slaves.map((slave) => firstWriteAfterMs(slave.redis, lostAtMs)));
  const processorMs = Math.max(...survivors.map(({ pid, beforeMs }) => processorTimeMs(pid) - beforeMs));
  const proxyMs = proxies.processorMs() - proxyBeforeMs;
  progress(
    `${label}: the median group took ${median(timesMs)} ms, and the last ${Math.max(...timesMs)} ms; idc-a returns`,
  );
  for (const lost of lostProcesses) lost.signal('SIGCONT');
  await cut.heal();
  return {
    label,
    timesMs: timesMs.toSorted((one, other) => one - other),
    processorMsPerGroup: processorMs / slaves.length,
    proxyMs,
    resyncsAtOnce: pollux === null ? Number.NaN : await mostResyncsUntilWhole(pollux),
  };
}

const rowOf = ({ label, timesMs, ...costs }: Loss) => ({
  system: label,
  firstMs: Math.min(...timesMs),
  medianMs: median(timesMs),
  lastMs: Math.min(Math.max(...timesMs), GIVE_UP_MS),
  stalledGroups: timesMs.filter((ms) => !Number.isFinite(ms)).length,
  ...costs,
});

function outcomeOf(losses: readonly Loss[], groups: number): Outcome {
  const rows = losses.map(rowOf);
  const ours = rows.filter(({ system }) => system !== 'Sentinel');
  const figure = median(ours.map(({ lastMs }) => lastMs));
  const peer = median(rows.filter(({ system }) => system === 'Sentinel').map(({ lastMs }) => lastMs));
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: 'ms',
    met:
      figure / peer <= GOALS.lastRatio &&
      median(ours.map(({ firstMs }) => firstMs)) <= GOALS.firstMs &&
      median(ours.map(({ processorMsPerGroup }) => processorMsPerGroup)) <= GOALS.processorMsPerGroup &&
      ours.every(
        ({ stalledGroups, resyncsAtOnce }) => stalledGroups === 0 && resyncsAtOnce <= LIMITS.resyncsAtOnce,
      ),
    goal:
      `the last of ${groups} groups takes writes within ${GOALS.lastRatio} of Sentinel's time, and the first within ${GOALS.firstMs} ms; ` +
      `at most ${GOALS.processorMsPerGroup} ms of processor time a group; at most ${LIMITS.resyncsAtOnce} full resyncs at once`,
    comparedWith: SENTINELS,
    details: { rows, timesMs: losses.map(({ timesMs }) => timesMs) },
    table: tableOf(rows),
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const { layout, plot, alone } = selection;
  const groups = Array.from({ length: selection.groups ?? SIZES[size].groups }, (_, position) => ({
    name: `orders-${position + 1}`,
    sites: ['idc-a', 'idc-b'],
  }));
  const names = alone ? (['pollux'] as const) : (['pollux', 'Sentinel'] as const);
  const losses: Loss[] = [];
  for (let round = 1; round <= (selection.rounds ?? SIZES[size].rounds); round += 1)
    for (const name of names)
      await closing(async (defer) => {
        const redis = await startRedisSites(
          name,
          { size, layout, groups, hasTopics: false, sharesHosts: true },
          defer,
        );
        await arrange(redis, leaderSiteOfRound(round));
        progress(`round ${round}, ${name}: ${groups.length} groups are in sync`);
        await pause(SIZES[size].restMs);
        const loss = await loseIdc(redis, progress);
        losses.push(loss);
        progress(`round ${round}: ${JSON.stringify(rowOf(loss))}`);
      });
  if (plot !== null) {
    const title = `${groups.length} Redis groups lose their masters' IDC (one line for each run)`;
    writeFileSync(plot, recoveryPlot(title, `Layout: ${describeLayout(layout)}`, losses));
  }
  return outcomeOf(losses, groups.length);
}

export const mass: Benchmark = {
  summary: 'a hundred Redis groups lose the IDC of their masters, against Sentinel',
  needs: DISTANCE_NEEDS,
  options: ['layout', 'rounds', 'groups', 'alone', 'plot'],
  measure,
};
