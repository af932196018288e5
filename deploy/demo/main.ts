/**
 * `deploy/demo.sh`: the main job on one machine. With `--once` it ends by itself, with 0 only if the failover or the drill
 * happened and nothing acknowledged was lost; without, it stays up with light traffic and says what to try.
 * It cleans up in every case.
 */

import { createInterface } from 'node:readline/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { forScreen, paintFor } from '../../src/cli/terminal.ts';
import { polluxOf } from '../../test/interop/rocketmq/near/ground.ts';
import type { GroundAccess } from '../../test/support/ground.ts';
import { readBack } from '../../test/support/read-back.ts';
import type { TierAccess } from '../../test/support/tier.ts';
import { ORDERS, PARCELS, startLightTraffic } from './light-traffic.ts';
import { startLiveView } from './live-view.ts';
import { runMove } from './move.ts';
import { describe, makeReport, type Report, succeeded } from './report.ts';
import { describeRocketmq, prepareBrokers, runRocketmq } from './rocketmq.ts';
import { describeRotation, hasRotated, runRotation } from './rotation.ts';
import { type Cleanups, consoleUrl, findBrokers, prepareStage } from './stage.ts';
import { killAndRecover } from './story.ts';
import { applyApplications, Tour } from './tour.ts';
import { startTraffic, type Traffic } from './traffic.ts';

const USAGE = `deploy/demo.sh [--drill rotation | --rocketmq | --move] [--once] [--json]
  three nodes, two broker groups of three Redis servers, a master killed under traffic;
  also paused consumers, typed and delayed messages, a dead letter, trimming, and a backlog with its cause
  --drill rotation  instead: empty each IDC in turn under traffic, and return into it
  --no-rocketmq     without real RocketMQ brokers; they take part in the drill where a JDK, Maven and root allow it
  --rocketmq        instead: Java producers and consumers on real RocketMQ brokers write and read in their IDC;
                    then a master's IDC is cut off, and returns; it needs a JDK, Maven and root
  --move            instead: one program's topic moves from Redis to RocketMQ and on to Kafka, with a broker
                    killed in each step; it needs a JDK, Maven and root, and always ends by itself
  --once            wait for nobody, and end after the report; exit code 0 only if all went well and nothing was lost
  --json            print the report as the last line of standard output
  --help            this text
Nothing listens outside of this machine; everything is stopped and removed at the end, also after Ctrl-C.
`;
const DRAIN_TIMEOUT_MS = 15_000;
const CLOSE_TIMEOUT_MS = 1_000;

async function waitUntilDelivered(traffic: Traffic): Promise<void> {
  const deadline = performance.now() + DRAIN_TIMEOUT_MS;
  const open = (): boolean =>
    traffic.load.idcs.some((one) => [...one.acknowledged].some((id) => !traffic.deliveries.has(id)));
  while (open() && performance.now() < deadline) await sleep(100);
}

async function runFailover(ground: GroundAccess, cleanups: Cleanups): Promise<Report> {
  const applied = await applyApplications(ground);
  startLightTraffic(ground.tier.urls, PARCELS, cleanups);
  const traffic = startTraffic(ground.tier.urls);
  cleanups.push(() => traffic.close());
  const view = startLiveView(ground, traffic, process.stderr);
  cleanups.push(async () => view.stop());
  const tour = new Tour(ground, view);
  view.chapter('Two teams declare their applications, each in one file');
  for (const [line, printed] of applied) {
    view.tell(`$ ${line}`);
    view.quote(printed);
  }
  await tour.deployment(traffic);
  view.chapter('A master dies under traffic');
  const failover = await killAndRecover(ground, (line) => view.tell(line));
  view.tell('producers stop; consumers go on until everything is delivered');
  await traffic.load.stop();
  await waitUntilDelivered(traffic);
  view.stop();
  const kept = await readBack(ground);
  await tour.backlog();
  await tour.refunds();
  await tour.trimming(kept.size);
  await traffic.close();
  view.chapter('The traffic and the failover in figures');
  return makeReport(traffic, kept, failover);
}

const stayingUp = (tier: TierAccess): string => `
Everything stays up until Ctrl-C. The console is at ${consoleUrl(tier)}. To try:
  export POLLUX_NODES=${tier.urls.join(',')} POLLUX_TOKEN=${tier.token}
  npm run -s pollux -- status
`;

const TO_TRY_ON_ROCKETMQ = `  npm run -s pollux -- broker-set history
  npm run -s pollux -- topic show orders
  npm run -s pollux -- topic retention orders
  npm run -s pollux -- topic plan-allocation orders --consumer-group billing
`;

function whatToTry({ tier }: GroundAccess): string {
  const [url] = tier.urls;
  return `${stayingUp(tier)}  npm run -s pollux -- group show orders-a
  npm run -s pollux -- topic clients
  npm run -s pollux -- application list
  npm run -s pollux -- flows parcels --consumer-group labels
  npm run -s pollux -- alerts --owner team-logistics
  npm run -s pollux -- inspect
  npm run -s pollux -- history list
  npm run -s pollux -- group switchover orders-b --plan
  npm run -s pollux -- drill rotation --hold 5s
  npm run -s pollux -- drill report --out report.html
  curl ${url}/v1/routes/orders?idc=idc-a
  curl ${url}/openapi.json
`;
}

/** Whoever sits at a terminal gets the time to open the console. */
async function waitForViewer(tier: TierAccess, what: string): Promise<void> {
  if (!process.stdin.isTTY) return;
  // Not as a terminal, so that Ctrl-C stays a signal.
  const lines = createInterface({ input: process.stdin, terminal: false });
  process.stderr.write(`\nOpen ${consoleUrl(tier)} in a browser. Then press Enter, and ${what}. `);
  await lines[Symbol.asyncIterator]().next();
  lines.close();
}

const OPTIONS = {
  drill: { type: 'string' },
  'no-rocketmq': { type: 'boolean', default: false },
  rocketmq: { type: 'boolean', default: false },
  move: { type: 'boolean', default: false },
  once: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

function readOptions() {
  try {
    const { values } = parseArgs({ options: OPTIONS });
    if (values.rocketmq && (values.drill !== undefined || values['no-rocketmq']))
      return '--rocketmq goes with neither --drill nor --no-rocketmq';
    if (values.move && (values.rocketmq || values.drill !== undefined || values['no-rocketmq']))
      return '--move goes only with --once and --json';
    if (values.move) return { ...values, once: true };
    return (values.drill ?? 'rotation') === 'rotation' ? values : `There is no drill '${values.drill}'`;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

type Shown = {
  readonly toTry: string;
  readonly json: object;
  readonly text: string;
  readonly isGood: boolean;
};

async function demonstrate(
  options: Exclude<ReturnType<typeof readOptions>, string>,
  cleanups: Cleanups,
): Promise<Shown> {
  const paint = paintFor((options.json ? process.stderr : process.stdout).isTTY === true);
  if (options.move) return { ...(await runMove()), toTry: '' };
  if (options.rocketmq) {
    const brokers = await prepareBrokers(cleanups);
    if (!options.once) await waitForViewer(polluxOf(brokers), 'the traffic begins');
    const json = await runRocketmq(brokers);
    const toTry = stayingUp(polluxOf(brokers)) + TO_TRY_ON_ROCKETMQ;
    return { toTry, json, text: describeRocketmq(paint, json), isGood: json.lost + json.unread === 0 };
  }
  const isDrill = options.drill !== undefined;
  const brokers =
    isDrill && !options['no-rocketmq'] ? await findBrokers() : { why: '--no-rocketmq was given' };
  const stage = await prepareStage(brokers, cleanups);
  const { ground } = stage;
  if (isDrill && 'why' in brokers) process.stderr.write(`  RocketMQ is LEFT OUT: ${brokers.why}\n`);
  if (!options.once)
    await waitForViewer(ground.tier, isDrill ? 'the rotation begins' : 'a master dies under traffic');
  if (!isDrill) {
    const report = await runFailover(ground, cleanups);
    if (!options.once) startLightTraffic(ground.tier.urls, ORDERS, cleanups);
    return { toTry: whatToTry(ground), json: report, text: describe(report), isGood: succeeded(report) };
  }
  const result = await runRotation(stage, cleanups);
  if (!options.once) {
    await applyApplications(ground);
    for (const flow of [ORDERS, PARCELS]) startLightTraffic(ground.tier.urls, flow, cleanups);
  }
  const text = describeRotation(paint, result);
  return { toTry: whatToTry(ground), json: result, text, isGood: hasRotated(result) };
}

async function main(): Promise<number> {
  const options = readOptions();
  if (typeof options === 'string') {
    process.stderr.write(forScreen(`${options}\n\n${USAGE}`));
    return 2;
  }
  if (options.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const cleanups: Cleanups = [];
  const cleanUp = async (): Promise<void> => {
    for (const one of cleanups.splice(0).reverse()) await one().catch(() => undefined);
  };
  const interrupted = new Promise<'interrupted'>((done) => {
    // The listeners of `test/support` would exit with 1 at once. On exit it still removes what it has started.
    for (const signal of ['SIGINT', 'SIGTERM'] as const)
      process.removeAllListeners(signal).on(signal, () => done('interrupted'));
  });
  try {
    const shown = await Promise.race([demonstrate(options, cleanups), interrupted]);
    if (shown === 'interrupted') return 130;
    (options.json ? process.stderr : process.stdout).write(forScreen(`${shown.text}\n`));
    if (options.json) process.stdout.write(`${JSON.stringify(shown.json)}\n`);
    if (!options.once) {
      process.stderr.write(shown.toTry);
      await interrupted;
    }
    return shown.isGood ? 0 : 1;
  } finally {
    // Ctrl-C ends the nodes too, and clients that close would wait for them.
    await Promise.race([cleanUp(), interrupted.then(() => sleep(CLOSE_TIMEOUT_MS))]);
  }
}

try {
  process.exit(await main());
} catch (error) {
  process.stderr.write(
    `demonstration failed: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`,
  );
  process.exit(1);
}
