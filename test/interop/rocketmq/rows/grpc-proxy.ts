/** RocketMQ's proxy in cluster mode, which asks the tier for routes, and an application of its gRPC client for Java. */

import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { streamEndpoints } from '../../../../src/contract/streams.ts';
import { eventually } from '../../../support/eventually.ts';
import { CLIENT_IDC, CLUSTER, type GroundPlan, type RocketmqGround } from '../ground.ts';
import { findGrpcJars, GRPC, GRPC_CLASSES } from '../jars.ts';
import { javaLine } from '../java-process.ts';
import { pollux, popGround } from '../near/ground.ts';
import { PROXY_PORT, proxyAt } from '../proxy.ts';
import type { Findings, Row } from '../row.ts';

const COUNT = 50;
const RETRY_SOON = '{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[1000,1000,1000]}}';

/** What `java-grpc/GrpcApplication.java` has printed. */
type Application = {
  readonly sent: { readonly n: number; readonly atMs: number }[];
  /** The attempt at which each message was consumed. */
  readonly got: Map<number, number>;
  lastProblem: string;
};

/** The broker gives a failed message to a POP consumer again through its timer wheel. */
const behindProxy = (): GroundPlan => ({
  sets: [
    {
      name: 'set-a',
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      settings: { timerWheelEnable: true, minInSyncReplicas: 1, totalReplicas: 2 },
    },
  ],
});

/** One queue, so that the consumer misses nothing after the first message that it gets. Slaves get both at once. */
async function makeTopicAndGroup(
  { agents, brokers, nameServers }: RocketmqGround,
  name: string,
): Promise<void> {
  for (const { address } of brokers)
    for (const line of [
      ['updateTopic', '-t', name, '-r', '1', '-w', '1', '-a', '+message.type=NORMAL'],
      ['updateSubGroup', '-g', name, '-p', RETRY_SOON],
    ]) {
      const printed = await agents[CLIENT_IDC].mqadmin(...line, '-n', nameServers, '-b', address);
      if (!printed.includes('success')) throw new Error(printed);
    }
}

async function withApplication(
  ground: RocketmqGround,
  name: string,
  use: (application: Application) => Promise<void>,
): Promise<void> {
  const jars = await findGrpcJars();
  await makeTopicAndGroup(ground, name);
  const host = await ground.sites.host(CLIENT_IDC, name);
  const home = join(ground.directory, `${name}-home`);
  const proxy = proxyAt(ground, host, jars);
  try {
    await proxy.start();
    const program = {
      jars,
      home,
      version: GRPC.client.artifact,
      classes: GRPC_CLASSES,
      main: 'GrpcApplication',
    };
    const line = javaLine({
      ...program,
      parameters: [`${host.address}:${PROXY_PORT}`, name, name],
      says: '',
    });
    const child = host.spawn(line, { stdio: ['ignore', 'pipe', 'pipe'] });
    const gone = once(child, 'exit');
    const application: Application = { sent: [], got: new Map(), lastProblem: 'none' };
    for (const input of [child.stdout, child.stderr])
      if (input !== null) createInterface({ input }).on('line', (text) => note(application, text));
    await use(application)
      .catch((error: unknown) => {
        const { sent, got, lastProblem } = application;
        throw new Error(
          `${String(error)}; ${sent.length} sent, ${got.size} consumed, last problem: ${lastProblem}`,
        );
      })
      .finally(() => child.kill('SIGKILL') && gone);
  } finally {
    await proxy.kill();
  }
}

function note(application: Application, text: string): void {
  const [word, n, attempt] = text.split(' ');
  if (word === 'sent') application.sent.push({ n: Number(n), atMs: Date.now() });
  else if (word === 'got') application.got.set(Number(n), Number(attempt));
  else if (!/^\s/.test(text)) application.lastProblem = text;
}

/** Waits until the consumer gets a message that was sent after `sinceMs`, and then the next `COUNT`. Returns these. */
async function consumedAfter({ sent, got }: Application, sinceMs: number): Promise<readonly number[]> {
  const first = await eventually(
    'a message is consumed',
    () => sent.find(({ n, atMs }) => atMs > sinceMs && got.has(n)) ?? null,
  );
  return eventually(`the next ${COUNT} messages are consumed`, () => {
    const next = sent.flatMap(({ n }) => (n > first.n ? [n] : [])).slice(0, COUNT);
    const missing = next.filter((n) => !got.has(n));
    if (missing.length > 0) throw new Error(`not consumed: ${missing.join(', ')}`);
    return next.length === COUNT && next;
  });
}

const sendsAndConsumes = (ground: RocketmqGround, findings: Findings): Promise<void> =>
  withApplication(ground, 'grpc', async (application) => {
    const consumed = await consumedAfter(application, 0);
    const again = consumed.filter((n) => (application.got.get(n) ?? 0) > 1).length;
    findings.expect(again > 0, 'no message came again after a failure');
    findings.figure('sent and consumed', consumed.length);
    findings.figure('of them after a failure', again);
  });

const failsOver = (ground: RocketmqGround, findings: Findings): Promise<void> =>
  withApplication(ground, 'grpc-failover', async (application) => {
    await eventually('a message is consumed', () => application.got.size > 0);
    const master = await ground.master('set-a');
    await master.kill();
    const killedMs = Date.now();
    await eventually('the set has another master', async () => (await ground.master('set-a')) !== master);
    const consumed = await consumedAfter(application, Date.now());
    const times = application.sent.map(({ atMs }) => atMs);
    const gaps = times.map((atMs, at) => (atMs > killedMs ? atMs - (times[at - 1] ?? atMs) : 0));
    findings.figure('sends stalled', Math.max(...gaps), 'ms');
    findings.figure('sent and consumed afterwards', consumed.length);
  });

async function writesNear(ground: RocketmqGround, findings: Findings): Promise<void> {
  const topic = 'grpc-near';
  await pollux(ground, 'topic', 'near', '*', 'prefer');
  await withApplication(ground, topic, async (application) => {
    await consumedAfter(application, 0);
    const { backlogs } = streamEndpoints.backlogList.answer
      .omit({ next: true })
      .parse(JSON.parse(await pollux(ground, 'topic', 'retention', topic, '--json')));
    const written = backlogs.flatMap(({ group, messages }) => (messages > 0 ? group : []));
    findings.expect(
      written.join() === 'set-b',
      `the proxy in ${CLIENT_IDC} has written to ${written.join(' and ')}`,
    );
    findings.progress(await pollux(ground, 'topic', 'retention', topic));
    findings.progress(await pollux(ground, 'topic', 'clients', '--cluster', CLUSTER));
  });
}

export const GRPC_PROXY_ROWS: readonly Row[] = [
  {
    name: 'grpc-proxy',
    what: `the proxy ${GRPC.proxy.version} with its Java client ${GRPC.client.version}; messages that fail come again`,
    ground: behindProxy,
    run: sendsAndConsumes,
  },
  {
    name: 'grpc-proxy-failover',
    what: 'the master behind the proxy is ended with SIGKILL; the same client goes on',
    ground: behindProxy,
    run: failsOver,
  },
];

export const NEAR_PROXY_ROW: Row = {
  name: 'near-grpc-proxy',
  what: 'a proxy writes to the broker set in its own IDC, and the tier sees the backlog of its consumers',
  at: 'pollux',
  ground: popGround,
  // It starts a proxy and a client beside two brokers, and waits for the brokers' timers to repeat failed messages.
  alone: true,
  run: writesNear,
};
