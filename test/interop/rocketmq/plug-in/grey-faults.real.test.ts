/** Faults under which every broker runs and stays connected. Each is judged by what a stock producer and the pager got. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../../src/core/primitives/assert.ts';
import { eventually } from '../../../support/eventually.ts';
import { long } from '../../../support/long.ts';
import { startReceiver } from '../../../support/webhook-receiver.ts';
import { progress } from '../../progress.ts';
import { CLIENT_IDC, type GroundPlanner, type RocketmqGround } from '../ground.ts';
import { pollux } from '../near/ground.ts';
import type { Findings, Row } from '../row.ts';
import { testRows } from '../row-tests.ts';

/** Every broker has a topic with the name of its set. */
const SET = 'set-a';
/** Producers compress larger bodies. */
const BODY_BYTES = 4_000;
/** Each producer sends again after a timeout of 3 s, so together they write at least twice what the line carries. */
const PRODUCERS = Array.from({ length: 12 }, (_, at) => `load-${at}`);
const LINE_KILOBITS = 64;
const SEND_INTERVAL_MS = 1_000;
/** For this time, the lasting fault must cause no further page and no further change of the sync state set. */
const STEADY_MS = 20_000;

let pager: Awaited<ReturnType<typeof startReceiver>> | undefined;
after(() => pager?.close());

const pages = () =>
  must(pager, 'the ground has started').calls.filter(
    ({ data }) => data['severity'] === 'critical' && data['group'] !== undefined,
  );

const ground: GroundPlanner = async (directory, sites) => {
  pager = await startReceiver(undefined, sites.callerAddress);
  const file = join(directory, 'operators-webhook.txt');
  writeFileSync(file, pager.url, { mode: 0o600 });
  return {
    // With RocketMQ's default for the lag, the nodes have to find the slow slave.
    sets: [
      {
        name: SET,
        version: 'newest',
        idcs: ['idc-a', 'idc-b'],
        settings: { haMaxTimeSlaveNotCatchup: 15_000 },
      },
    ],
    configuration: { governance: { webhooks: { operators: { file } } } },
    client: { properties: { 'agent.paddingBytes': BODY_BYTES } },
  };
};

async function timed(
  findings: Findings,
  what: string,
  look: () => boolean | Promise<boolean>,
): Promise<void> {
  const fromMs = Date.now();
  await eventually(what, look);
  progress(what);
  findings.figure(`${what} after`, Date.now() - fromMs, 'ms');
}

function sendsSince({ agents }: RocketmqGround, sinceMs: number) {
  const sends = PRODUCERS.flatMap((name) => agents[CLIENT_IDC].sentBy(name)).filter(
    ({ atMs, tookMs }) => atMs - tookMs >= sinceMs,
  );
  const acknowledged = sends.filter(({ status }) => status === 'SEND_OK').length;
  return { acknowledged, failed: sends.length - acknowledged };
}

async function onNarrowLine(
  on: RocketmqGround,
  onShortage: string,
  watch: () => Promise<void>,
): Promise<void> {
  const agent = on.agents[CLIENT_IDC];
  await pollux(on, 'broker-set', 'set', SET, '--on-shortage', onShortage);
  const beganMs = Date.now();
  for (const name of PRODUCERS) await agent.ask('produce', name, SET, SEND_INTERVAL_MS);
  await eventually('the producers send', () => sendsSince(on, beganMs).acknowledged > 2 * PRODUCERS.length);
  progress('the line becomes narrow');
  await on.sites.narrow(must(on.brokers[1], 'the set has two brokers').name, LINE_KILOBITS);
  try {
    await watch();
  } finally {
    await on.sites.heal();
    for (const name of PRODUCERS) await agent.ask('halt', name);
  }
}

async function degrades(on: RocketmqGround, findings: Findings): Promise<void> {
  const before = pages().length;
  const members = async (): Promise<number> => (await on.state(SET)).inSync.length;
  await timed(findings, 'dropped', async () => (await members()) === 1);
  const droppedMs = Date.now();
  await timed(findings, 'then SEND_OK', () => sendsSince(on, droppedMs).acknowledged > 0);
  const steadyMs = Date.now();
  await sleep(STEADY_MS);
  findings.expect((await members()) === 1, 'the slow slave has joined again');
  await on.sites.heal();
  await timed(findings, 'rejoined', async () => (await members()) === 2);
  findings.figure('sends since the drop', JSON.stringify(sendsSince(on, steadyMs)));
  findings.figure('pages', pages().length - before);
}

/** Expects one page for the fault that has just begun, and its end once the fault is repaired. */
async function pagesOnce(on: RocketmqGround, findings: Findings, name: string): Promise<void> {
  const before = pages().length;
  const heard = (): string =>
    pages()
      .slice(before)
      .map(({ type, data }) => `${type} ${data.name}`)
      .join();
  await timed(findings, 'paged', () => heard() !== '');
  progress(String(pages().at(-1)?.data['message']));
  const pagedMs = Date.now();
  await sleep(STEADY_MS);
  findings.figure('sends since the page', JSON.stringify(sendsSince(on, pagedMs)));
  findings.expect(heard() === `alert.raised ${name}`, `the pager got ${heard()}`);
  await on.sites.heal();
  await timed(findings, 'resolved', () => heard().endsWith(`alert.cleared ${name}`));
}

const ROWS: readonly Row[] = [
  {
    name: 'narrow-line-degrades',
    what: 'a master goes on without its slow slave, which joins again after the repair',
    run: (on, findings) => onNarrowLine(on, 'degrade', () => degrades(on, findings)),
  },
  {
    name: 'narrow-line-blocks',
    what: 'a set that may not drop its slow slave pages once',
    run: (on, findings) => onNarrowLine(on, 'block', () => pagesOnce(on, findings, 'shortage')),
  },
  {
    name: 'no-new-connections',
    what: 'a master that accepts no connection pages once',
    run: async (on, findings) => {
      const master = await on.master(SET);
      await on.sites.cut(['idc-a', 'idc-b', 'witness'], master.name, { oneWay: true, onlyNew: true });
      await pagesOnce(on, findings, 'takesNoWrites');
    },
  },
];

testRows(
  ROWS.map((row) => ({ ...row, at: 'pollux', ground })),
  () => long('rocketmq'),
);
