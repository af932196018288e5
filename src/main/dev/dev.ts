/**
 * `pollux dev`: runs a local tier and a gateway until Ctrl-C. The developer can press keys to kill a master
 * or stop an IDC.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, watchFile } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { Environment } from '../../cli/applications/file.ts';
import { follow } from '../../cli/ask.ts';
import { EXIT } from '../../cli/outcome.ts';
import { facts, forScreen, progressOn } from '../../cli/terminal.ts';
import { commandLine, DEFAULT_CLUSTER, shellWord } from '../../core/primitives/command-line.ts';
import { messageOf } from '../../core/primitives/error-message.ts';
import { HEARTBEAT_PATH } from '../../http/service-heartbeats.ts';
import { ConfigurationError } from '../config.ts';
import { polluxVersion } from '../version.ts';
import { applyLocally, readDeclaration, whyNotAdded } from './applications.ts';
import { type Listener, LocalTier, portsFrom } from './local-tier.ts';
import { type Child, findRedis, HOST, missingRedisText } from './processes.ts';

type Options = { readonly port: number; readonly data?: string };

const WATCH_MS = 500;
const CTRL_C = '\x03';
const GROUPS = ['local-a', 'local-b'] as const;
const EXAMPLE = { topic: 'orders', consumerGroup: 'billing' } as const;

const say = (text: string): void => void process.stdout.write(forScreen(`${text}\n`));

function otherTierWarning(urls: readonly string[]): string {
  const named = (process.env['POLLUX_NODES'] ?? '').split(',').map((url) => url.trim());
  if (named.every((url) => url === '' || urls.includes(url))) return '';
  return `
Warning: POLLUX_NODES names other nodes, and every command without --node goes to them. To use this tier instead:
  export POLLUX_NODES=${urls.join(',')}
`;
}

function serviceHints({ urls, settings: { cluster } }: LocalTier, declared: readonly Environment[]): string {
  const options = [`-Dcsp.sentinel.dashboard.server=${urls[0]}`];
  if (cluster !== DEFAULT_CLUSTER)
    options.push(shellWord(`-Dcsp.sentinel.heartbeat.api.path=${HEARTBEAT_PATH}?cluster=${cluster}`));
  const lines = declared
    .filter(({ declaration }) => declaration.service !== undefined)
    .map(({ declaration }) => `  java -Dproject.name=${declaration.name} ${options.join(' ')} ...\n`);
  return lines.length === 0 ? '' : `\nA service gets its rules if you start it like this:\n${lines.join('')}`;
}

function firstSteps(
  { urls, settings }: LocalTier,
  declared: readonly Environment[],
  gateway: string,
): string {
  if (settings.groups === null)
    return `No Redis runs. Start RocketMQ brokers with the addresses above as their name servers.
Topics on Redis Streams need ${missingRedisText()}`;
  const [topic = EXAMPLE.topic] = declared.flatMap(({ declaration: { topics, consumerGroups } }) => [
    ...topics.map(({ name }) => name),
    ...consumerGroups.flatMap((group) => group.topics ?? []),
  ]);
  // The suggested commands include --node. Without it they would use POLLUX_NODES, which may name a
  // production tier that has the same topics.
  const options = { node: urls[0], cluster: settings.cluster };
  return `Try in another terminal:
  ${commandLine('topic send', [topic, 'hello'], options)}
  ${commandLine('topic tail', [topic], options)}
  curl ${gateway}/v1/topics/${topic}/messages -d '{"body": "hello"}'`;
}

function welcome(tier: LocalTier, declared: readonly Environment[]): string {
  const { urls, settings } = tier;
  const { portOf, groups, directory, isDurable } = settings;
  const addresses = (listener: Listener): string[] =>
    urls.map((_, nth) => `${HOST}:${portOf(listener, nth)}`);
  const gateway = `http://${HOST}:${portOf('gateway', 0)}`;
  const killKeys =
    groups === null
      ? '  a, b    stop the node of idc-a or idc-b'
      : `  1, 2    kill the master of ${groups.join(' or ')}
  a, b    stop idc-a or idc-b, with its node and its Redis servers`;
  return `pollux is ready after ${process.uptime().toFixed(1)} s. Every program on this machine may use it, without a token.

${facts([
  ['console', `${urls[0]}/`],
  ['nodes', urls.join(',')],
  ['gateway', gateway],
  ['Sentinel', addresses('sentinel').join(',')],
  ['RocketMQ', addresses('rocketmq').join(';')],
  ['data and logs', `${directory}${isDurable ? '' : ', deleted at the end'}`],
])}

${firstSteps(tier, declared, gateway)}
${serviceHints(tier, declared)}${otherTierWarning(urls)}
Keys:
${killKeys}
  r       start again what was killed or stopped
  Ctrl-C  end everything
`;
}

async function press(tier: LocalTier, key: string): Promise<void> {
  const act = async (
    verb: string,
    children: readonly Child[],
    action: (child: Child) => unknown,
  ): Promise<void> => {
    await Promise.all(children.map(action));
    say(`${verb} ${children.map(({ name }) => name).join(', ') || 'nothing'}`);
  };
  const kill = (isMeant: (child: Child) => boolean) =>
    act(
      'killed',
      tier.children.filter((child) => child.isRunning && isMeant(child)),
      (child) => child.kill(),
    );
  const group = tier.groups[Number(key) - 1];
  if (key === 'r')
    await act(
      'started',
      tier.children.filter(({ isRunning }) => !isRunning),
      (child) => child.start(),
    );
  if (key === 'a' || key === 'b') await kill(({ site }) => site === `idc-${key}`);
  const found = group && (await tier.group(group.name));
  if (found) await kill(({ name }) => found.ok && name === found.value.master?.replica);
}

/**
 * Prints each change of a group's master or sync set, so that the developer sees how the tier reacts to a
 * failure.
 */
async function narrate(tier: LocalTier): Promise<void> {
  // The suggested command asks the witness, which is the last node, because no key press kills that node.
  const status = commandLine('status', [], { node: tier.urls.at(-1) });
  const stateOf = async ({ name, servers }: LocalTier['groups'][number]): Promise<string> => {
    const group = await tier.group(name);
    const master =
      group.ok &&
      group.value.phase.kind === 'active' &&
      servers.find(({ id, child }) => child.isRunning && id === group.value.master?.replica);
    if (!master) return `${name} has no master; if that lasts, \`${status}\` says why`;
    return `${name} has the master ${master.id} in ${master.site}, and ${group.value.syncSets.at(-1)?.members.length} of ${servers.length - 1} slaves in its sync set`;
  };
  let told: readonly string[] = [];
  for await (const states of follow(() => Promise.all(tier.groups.map(stateOf)), {
    everyMs: WATCH_MS,
    forMs: Number.POSITIVE_INFINITY,
  })) {
    const lines = [...states, ...tier.children.flatMap(({ failure }) => failure ?? [])];
    for (const line of lines) if (!told.includes(line)) say(line);
    told = lines;
  }
}

/** Yields the name of each RocketMQ broker set once it has a master. Meanwhile it reports nodes that have failed. */
async function* newBrokerSets({ admin, children, settings: { cluster } }: LocalTier): AsyncGenerator<string> {
  let told: readonly string[] = [];
  const list = () => admin.call('brokerSetList', {});
  for await (const answer of follow(list, { everyMs: WATCH_MS, forMs: Number.POSITIVE_INFINITY })) {
    const failures = children.flatMap(({ failure }) => failure ?? []);
    const sets = answer.ok ? answer.value.brokerSets : [];
    const names = sets
      .filter((set) => set.cluster === cluster && set.master !== null)
      .map(({ name }) => name);
    for (const failure of failures) if (!told.includes(failure)) say(failure);
    yield* names.filter((name) => !told.includes(name));
    told = [...failures, ...names];
  }
}

async function openGateway({ urls, settings: { cluster, portOf } }: LocalTier): Promise<void> {
  const { Gateway } = await import('../../gateway/server.ts');
  const port = portOf('gateway', 0);
  const ignore = () => undefined;
  const clients = { nodes: urls, cluster, idc: 'idc-a' };
  const hooks = {
    onEvent: ignore,
    audit: ignore,
    onBug: (error: unknown) => say(`the gateway has a bug: ${messageOf(error)}`),
  };
  await new Gateway({
    clients,
    tls: null,
    advertised: `${HOST}:${port}`,
    defaultToken: 'developer',
    version: polluxVersion(),
    ...hooks,
  }).listen(HOST, port);
}

/**
 * Declares the example's topic and consumer group. With `--data`, they may already exist from an earlier run,
 * which is not an error.
 */
async function declareExample({ admin, groups }: LocalTier): Promise<void> {
  const queues = groups.map(({ name: group }) => ({ group, readQueues: 2, writeQueues: 2 }));
  const why =
    whyNotAdded(await admin.call('topicAdd', { body: { name: EXAMPLE.topic, queues } })) ??
    whyNotAdded(await admin.call('consumerGroupAdd', { body: { name: EXAMPLE.consumerGroup } }));
  if (why !== null) say(`The example's topic or consumer group was not created: ${why}`);
}

async function serve(
  tier: LocalTier,
  files: readonly string[],
  declared: readonly Environment[],
): Promise<void> {
  const progress = progressOn({ stderr: process.stderr, isTTY: process.stderr.isTTY === true });
  await progress.during(
    tier.groups.length === 0 ? 'starting three nodes' : 'starting three nodes and six Redis servers',
    Promise.all([tier.start(), openGateway(tier)]),
  );
  const apply = async (file: string): Promise<void> => {
    const read = await readDeclaration(file);
    for (const warning of read.ok ? read.value.warnings : []) say(`warning: ${warning}`);
    const applied = read.ok ? await applyLocally(tier, read.value, declared) : read;
    const next =
      read.ok && tier.groups.length === 0
        ? `${file} is applied again when a broker set registers, and when you save it.`
        : `Correct ${file}, and save it again.`;
    say(applied.ok ? `${file}: ${applied.value}` : `${applied.refusal.message}\n${next}`);
  };
  let turn = Promise.resolve();
  const inTurn = (work: () => Promise<void>): Promise<void> => {
    turn = turn.then(work);
    return turn;
  };
  if (files.length === 0 && tier.groups.length > 0) await declareExample(tier);
  for (const file of files) {
    // `watchFile` polls the path, so it also notices when an editor saves by replacing the file.
    watchFile(file, { interval: WATCH_MS }, () => inTurn(() => apply(file)));
    await inTurn(() => apply(file));
  }
  say(welcome(tier, declared));
  onKeys((key) => (key === CTRL_C ? process.emit('SIGINT') : inTurn(() => press(tier, key))));
  if (tier.groups.length > 0) return narrate(tier);
  for await (const name of newBrokerSets(tier)) {
    say(`the broker set ${name} has registered`);
    for (const file of files) await inTurn(() => apply(file));
  }
}

function onKeys(take: (key: string) => void): void {
  const { stdin } = process;
  if (stdin.isTTY) {
    // Read keys only in the foreground, which `ps` marks with `+`. A background job such as `pollux dev &`
    // would be suspended as soon as it used the terminal's input.
    const { stdout: state } = spawnSync('ps', ['-o', 'stat=', '-p', String(process.pid)], {
      encoding: 'utf8',
    });
    if (state && !state.includes('+')) return;
    stdin.setRawMode(true);
  }
  stdin
    .on('error', () => undefined)
    .on('data', (keys) => {
      // Ignore escape sequences such as those of arrow keys, whose letters and digits would be taken for
      // commands.
      for (const key of String(keys).startsWith('\x1b') ? '' : String(keys)) take(key);
    });
}

async function prepare(files: readonly string[], { port, data }: Options) {
  const declared = (await Promise.all(files.map(readDeclaration))).map((read) => {
    if (read.ok) return read.value;
    throw new ConfigurationError(read.refusal.message);
  });
  const [cluster = DEFAULT_CLUSTER, other] = new Set(declared.map((one) => one.cluster ?? DEFAULT_CLUSTER));
  if (other !== undefined)
    throw new ConfigurationError(
      `the files name the clusters ${cluster} and ${other}, and it runs only one.`,
    );
  const portOf = portsFrom(port);
  await LocalTier.checkPorts(portOf);
  const directory = data === undefined ? mkdtempSync(join(tmpdir(), 'pollux-dev-')) : resolve(data);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  if (data === undefined)
    process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  // A folder that has Redis groups from an earlier run cannot do without them.
  const hasRedis = findRedis() !== null || existsSync(join(directory, `${GROUPS[0]}-1`));
  const tier = new LocalTier({
    command: process.argv[1] ?? '',
    directory,
    cluster,
    groups: hasRedis ? GROUPS : null,
    isDurable: data !== undefined,
    portOf,
  });
  return { tier, declared };
}

/** Runs `pollux dev` until it is interrupted, and returns the exit code. */
export async function runDev(files: readonly string[], options: Options): Promise<number> {
  try {
    const { tier, declared } = await prepare(files, options);
    const interrupted = new Promise((end) => process.on('SIGINT', end).on('SIGTERM', end).on('SIGHUP', end));
    await Promise.race([serve(tier, files, declared), interrupted]).finally(() => tier.stop());
    return EXIT.done;
  } catch (error) {
    if (!(error instanceof ConfigurationError || 'syscall' in Object(error))) throw error;
    process.stderr.write(forScreen(`pollux dev: ${messageOf(error)}\n`));
    return EXIT.usage;
  }
}
