/**
 * The two that a load of registrations and route lookups is put on, both on loopback: three nodes of ours, and three
 * stock name servers. The stock ones run as their start script has it, but for the size of
 * the heap, which is a quarter of that.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findJars, type Jars, VERSIONS } from '../interop/rocketmq/jars.ts';
import { freePort } from '../support/ports.ts';
import { startTier, UNLIMITED_RATES } from '../support/tier.ts';
import type { Progress } from './benchmark.ts';

export type NameServers = {
  readonly what: string;
  /** Where each is asked, and the process that answers. */
  readonly servers: readonly { readonly host: string; readonly port: number; readonly pid: number }[];
  close(): Promise<void>;
};

const SERVERS = 3;
const START_TIMEOUT_MS = 60_000;
const KEPT_OUTPUT_BYTES = 4_000;
const HEAP = ['-server', '-Xms1g', '-Xmx1g', '-XX:MetaspaceSize=128m', '-XX:MaxMetaspaceSize=320m'];
/** Of `runserver.sh`, for a JDK of our time. */
const SCRIPT_OPTIONS = [
  ...['-XX:+UseG1GC', '-XX:G1HeapRegionSize=16m', '-XX:G1ReservePercent=25'],
  ...['-XX:InitiatingHeapOccupancyPercent=30', '-XX:SoftRefLRUPolicyMSPerMB=0'],
  ...['-XX:-OmitStackTraceInFastThrow', '-XX:-UseLargePages'],
];
export const STOCK_JVM_OPTIONS = [...HEAP, ...SCRIPT_OPTIONS];
const SAYS = 'boot success';
const LOGGING = '<configuration><root level="OFF"/></configuration>\n';

const HOST = '127.0.0.1';

export async function startOurs(): Promise<NameServers> {
  const tier = await startTier({ timing: 'default', configuration: UNLIMITED_RATES });
  return {
    what: `${tier.nodes.length} nodes`,
    servers: tier.nodes.map((node) => ({ host: HOST, port: node.rocketmqPort, pid: node.pid() })),
    close: () => tier.close(),
  };
}

const running = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** Resolves once it says that it serves. */
async function startJava(jars: Jars, home: string, main: string, settings: object): Promise<ChildProcess> {
  mkdirSync(join(home, 'conf'), { recursive: true });
  const file = join(home, `${main.split('.').at(-1)}.properties`);
  writeFileSync(
    file,
    Object.entries(settings)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(''),
  );
  writeFileSync(join(home, 'conf', 'logback_namesrv.xml'), LOGGING);
  const line = [
    ...STOCK_JVM_OPTIONS,
    ...[`-Duser.home=${home}`, `-Drocketmq.home.dir=${home}`],
    ...['-cp', jars.classPath(VERSIONS.newest), main, '-c', file],
  ];
  const child = spawn('java', line, { stdio: ['ignore', 'pipe', 'pipe'] });
  running.add(child);
  let printed = '';
  await new Promise<void>((done, fail) => {
    const failed = (what: string): void => fail(new Error(`${main} ${what}: ${printed}`));
    const timer = setTimeout(() => failed(`does not say '${SAYS}'`), START_TIMEOUT_MS);
    const take = (piece: Buffer): void => {
      printed = (printed + piece.toString()).slice(-KEPT_OUTPUT_BYTES);
      if (!printed.includes(SAYS)) return;
      clearTimeout(timer);
      done();
    };
    child.stdout.on('data', take);
    child.stderr.on('data', take);
    child.once('error', (error) => failed(error.message));
    child.once('exit', (code, signal) => {
      running.delete(child);
      clearTimeout(timer);
      failed(`ended with ${code ?? signal}`);
    });
  });
  return child;
}

async function startStockServers(
  jars: Jars,
  directory: string,
  children: ChildProcess[],
): Promise<NameServers['servers']> {
  const servers: { host: string; port: number; pid: number }[] = [];
  for (let number = 0; number < SERVERS; number += 1) {
    const home = join(directory, `server-${number}`);
    const port = await freePort();
    const child = await startJava(jars, home, 'org.apache.rocketmq.namesrv.NamesrvStartup', {
      listenPort: port,
    });
    children.push(child);
    servers.push({ host: HOST, port, pid: child.pid ?? -1 });
  }
  return servers;
}

export async function startStock(progress: Progress): Promise<NameServers> {
  const jars = await findJars(progress);
  if ('why' in jars) throw new Error(jars.why);
  const directory = mkdtempSync(join(tmpdir(), 'pollux-name-servers-'));
  const children: ChildProcess[] = [];
  const close = async (): Promise<void> => {
    const alive = children.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    await Promise.all(
      alive.map(async (child) => {
        const gone = once(child, 'exit');
        child.kill('SIGKILL');
        await gone;
      }),
    );
    rmSync(directory, { recursive: true, force: true });
  };
  try {
    const what = `${SERVERS} name servers of RocketMQ ${VERSIONS.newest}`;
    return { what, servers: await startStockServers(jars, directory, children), close };
  } catch (error) {
    await close();
    throw error;
  }
}
