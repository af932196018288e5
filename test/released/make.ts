/**
 * Writes what later builds are held to, as a built checkout of a release has it:
 *
 *     node --import tsx test/released/make.ts CHECKOUT NAME
 *
 * makes `test/released/NAME`. README.md of this directory says what is in it.
 */
import assert from 'node:assert/strict';
import {
  copyFileSync,
  cpSync,
  createReadStream,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { z } from 'zod';
import { eventually } from '../support/eventually.ts';
import {
  type Answers,
  CALLERS,
  holdBrokerAddresses,
  httpAnswer,
  type RocketmqQuestion,
  rocketmqAnswer,
  SERVERS,
} from './answers.ts';
import { polluxAt, restoreInto } from './backup.ts';
import { checkConfiguration, metricTypes, packDirectory, unpackDirectory } from './build.ts';
import { askedBy, type Cli } from './command-lines.ts';
import { common, isFields } from './compare.ts';
import { exportOf } from './exports.ts';
import { fillTier } from './fill.ts';
import { APPLY_PATHS } from './fill-applies.ts';
import { GRANTED_TOPIC, STOPPED_TOPICS } from './fill-grants.ts';
import { SCOPED_TOKENS, SDK_TOPICS, SET_TOPICS, scopedToken } from './fill-topics.ts';
import { type OneNode, startOneNode, taken } from './one-node.ts';
import { packageExports } from './package-exports.ts';
import { emptyFields, releasedLog } from './released-log.ts';
import { makeUncommittedTail, TAIL_FIXTURE } from './uncommitted-tail.ts';

const [checkout, name] = process.argv.slice(2);
if (checkout === undefined || name === undefined) {
  process.stderr.write('usage: node --import tsx test/released/make.ts CHECKOUT NAME\n');
  process.exit(2);
}
const entry = path.resolve(checkout, 'dist/src/main/pollux.js');
const target = path.join(import.meta.dirname, name);
const backup = path.join(target, 'tier.backup');
const scratch = mkdtempSync(path.join(tmpdir(), 'pollux-released-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
mkdirSync(target, { recursive: true });

/** Members down to `depth` have lines of their own: a change of one is a change of one line. */
function textOf(value: unknown, depth: number): string {
  if (depth === 0 || typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[\n${value.map((one) => textOf(one, depth - 1)).join(',\n')}\n]`;
  const members = Object.entries(value).map(
    ([key, one]) => `${JSON.stringify(key)}: ${textOf(one, depth - 1)}`,
  );
  return `{\n${members.join(',\n')}\n}`;
}
const write = (file: string, value: unknown, depth = 1): void =>
  writeFileSync(path.join(target, file), `${textOf(value, depth)}\n`);

const metric = async (node: OneNode, wanted: string): Promise<number> => {
  const page = String((await node.call('GET', '/metrics')).body);
  return Number(new RegExp(`^${wanted} (\\S+)$`, 'm').exec(page)?.[1]);
};

/** Two data directories of the same tier: all in the log, and most of it in a snapshot. */
async function makeDirectories(): Promise<void> {
  const directory = path.join(scratch, 'made');
  mkdirSync(directory);
  await fillTier({ entry, directory });
  // These servers have ended.
  await holdBrokerAddresses(SERVERS);
  packDirectory(directory, path.join(target, 'log.tar.gz'));

  const second = await startOneNode({ entry, directory, entriesBeforeSnapshot: 10 });
  await taken(second, 'POST', '/v1/key-values', { key: 'before', value: 'the snapshot' });
  await eventually('a snapshot', async () => (await metric(second, 'pollux_node_snapshot_index')) > 0);
  assert.equal(await second.stop(), 0);
  const third = await startOneNode({ entry, directory });
  await taken(third, 'POST', '/v1/key-values', { key: 'behind', value: 'the snapshot' });
  const snapshotIndex = await metric(third, 'pollux_node_snapshot_index');
  assert.ok(snapshotIndex > 0 && snapshotIndex < (await metric(third, 'pollux_node_applied_index')));
  await polluxAt(entry, third, ['tier', 'backup', backup]);
  assert.equal(await third.stop(), 0);
  packDirectory(directory, path.join(target, 'snapshot.tar.gz'));
}

async function makeRestore(): Promise<void> {
  type Parsed = { value: { state: Record<string, unknown> } };
  const parseBackup = await exportOf<(chunks: AsyncIterable<Uint8Array>) => Promise<Parsed>>(
    checkout ?? '',
    'parseBackup',
  );
  const { state } = (await parseBackup(createReadStream(backup))).value;
  // A tier with a successor refuses requests, so only the log of `released-log.ts` has that field.
  const empty = (await emptyFields(checkout ?? '', state)).filter((field) => field !== 'successor');
  assert.deepEqual(empty, [], 'fields that fill.ts leaves empty');
  const restores: unknown[] = [];
  for (const afterMs of [0, LATE_MS]) {
    const { node, steps } = await restoreInto(entry, backup, path.join(scratch, `restored-${afterMs}`));
    await new Promise((done) => setTimeout(done, afterMs));
    restores.push({ steps, answers: await answersOf(node, DECLARED, KEY_VALUE_QUESTIONS) });
    assert.equal(await node.stop(), 0);
  }
  write('restored.json', restores.reduce(common), 3);
}

type Ids = { readonly records?: readonly { id: string }[]; readonly drills?: readonly { id: string }[] };

/** What a restore into a new tier brings back. */
const DECLARED = [
  '/v1/automatic-stops',
  '/v1/topic-nears',
  '/v1/return-rules',
  '/v1/rotation-schedules',
  '/v1/key-values',
  '/v1/groups',
  '/v1/groups/queues-a',
  '/v1/groups/orders-a',
  '/v1/groups/orders-a/readers',
  '/v1/topics',
  '/v1/topics/bills',
  '/v1/consumer-groups',
  '/v1/consumer-groups/billing',
  '/v1/broker-sets',
  '/v1/broker-sets/broker-a',
  '/v1/external-clusters',
  '/v1/lanes',
  '/v1/applications',
  '/v1/applications/checkout',
  '/v1/unowned',
  '/v1/applications/invoicing?cluster=DefaultCluster',
  '/v1/consumer-groups/ledger',
  '/v1/requests',
  '/v1/applications/catalogue',
  ...APPLY_PATHS,
  ...[GRANTED_TOPIC, ...STOPPED_TOPICS].map((one) => `/v1/topics/${one}`),
  // Only pages have the same order after a snapshot.
  '/v1/topics?limit=100',
  '/v1/consumer-groups?limit=100',
  '/v1/services/checkout?idc=idc-a',
  ...SDK_TOPICS.flatMap((one) => [`/v1/topics/${one}`, `/v1/topics/${one}/queue-change`]),
  ...SET_TOPICS.flatMap((one) => [`/v1/rocketmq-topics/${one}`, `/v1/topics/${one}/queue-change`]),
];
const LISTS = [
  // The two directories differ in their key-values.
  ...DECLARED.filter((one) => one !== '/v1/key-values'),
  '/v1/status',
  '/v1/nodes',
  '/v1/changes',
  '/v1/history?limit=100',
  '/v1/drills',
  '/v1/rotations',
  '/v1/tokens',
  '/v1/groups/orders-a/passwords',
  '/v1/groups/stock-a/release',
  '/v1/key-values/region',
  '/v1/broker-set-history',
  '/v1/broker-sets/broker-b',
  '/v1/rocketmq-topics',
  '/v1/routes/orders?idc=idc-b',
  '/v1/allocation/orders?members=m1@idc-a,m2@idc-b',
  '/v1/silences',
  '/v1/members',
  '/v1/rocketmq-clusters/DefaultCluster/topics',
  ...SDK_TOPICS.flatMap((one) => [
    `/v1/routes/${one}?idc=idc-b`,
    `/v1/allocation/${one}?members=m1@idc-a,m2@idc-b`,
  ]),
  ...STOPPED_TOPICS.map((one) => `/v1/routes/${one}?idc=idc-b`),
  ...SET_TOPICS.map((one) => `/v1/rocketmq-topics/${one}/route?idc=idc-a`),
];
const KEY_VALUE_QUESTIONS = [{ code: 219, fields: { namespace: 'ORDER_TOPIC_CONFIG' } }];
const ROCKETMQ_QUESTIONS = [
  ...['TopicA', 'TopicC', 'on-rocket', 'to-rocket', 'from-rocket', ...SET_TOPICS].map((topic) => ({
    code: 105,
    fields: { topic },
  })),
  { code: 106, fields: {} },
  { code: 206, fields: {} },
  ...KEY_VALUE_QUESTIONS,
  { code: 1004, fields: { brokerName: 'broker-a' } },
];

async function answersOf(
  node: OneNode,
  paths: readonly string[],
  questions: readonly RocketmqQuestion[],
): Promise<Answers> {
  const http: Record<string, unknown> = {};
  for (const one of paths) http[one] = await httpAnswer(node, one);
  const rocketmq = [];
  for (const question of questions)
    rocketmq.push({ ...question, answer: await rocketmqAnswer(node, question) });
  return { http, rocketmq };
}

/** By then a node has missed brokers that do not come back, and has said so wherever it does. */
const LATE_MS = 20_000;

async function ask(archive: string, afterMs: number): Promise<Answers> {
  const directory = path.join(scratch, `${archive}-${afterMs}`);
  unpackDirectory(path.join(target, archive), directory);
  const node = await startOneNode({ entry, directory });
  await new Promise((done) => setTimeout(done, afterMs));
  const idsOf = async (list: string): Promise<string[]> => {
    const { records = [], drills = [] } = (await node.call('GET', list)).body as Ids;
    return [...records, ...drills].slice(0, 1).map(({ id }) => `${list}/${encodeURIComponent(id)}`);
  };
  const single = await Promise.all(['/v1/history', '/v1/drills', '/v1/broker-set-history'].map(idsOf));
  const rotation = /"id":"([^"]+)"/.exec(JSON.stringify(await taken(node, 'GET', '/v1/rotations')))?.[1];
  const answers = await answersOf(
    node,
    [...LISTS, ...single.flat(), `/v1/reports/${rotation}`],
    ROCKETMQ_QUESTIONS,
  );
  const callers: Record<string, unknown> = {};
  for (const token of SCOPED_TOKENS.map((one) => scopedToken(one.name)))
    callers[token] = await httpAnswer(node, '/v1/caller', token);
  assert.equal(await node.stop(), 0);
  return { ...answers, callers };
}

/** Every command and option that help lists: `group release --plan`. */
async function commandWords(cli: Cli, command: readonly string[] = []): Promise<string[][]> {
  let help = '';
  const keep = { write: (text: string) => (help += text) };
  const world = { stdout: keep, stderr: keep, env: {}, isTTY: false, fetch, version: '' };
  const services = cli.services.map((make) => make());
  await cli.runCli([...command, '--help'], world, services);
  const options = [...help.matchAll(/^ {2}(?:-\w, )?(--[a-z-]+)/gm)].map(([, one = '']) => one);
  const words = options
    .filter((one) => one !== '--help' && one !== '--version')
    .map((one) => [...command, one]);
  if (!/^Usage: .*\[command\]/.test(help)) return [...words, [...command]];
  const sections = help.split('\n\n').filter((section) => !/^(Arguments|Examples):/.test(section));
  for (const [, below = ''] of sections.join('\n').matchAll(/^ {2}([a-z][a-z-]*)/gm))
    words.push(...(await commandWords(cli, [...command, below])));
  return words;
}

async function makeCommandLines(): Promise<void> {
  const lines = readFileSync(path.join(import.meta.dirname, 'command-lines.txt'), 'utf8')
    .trim()
    .split('\n');
  const words = lines.map((line) => new Set(line.split(' ')));
  const services = ['devCommand', 'serveCommand', 'gatewayCommand'].map((one) =>
    exportOf<Cli['services'][number]>(checkout ?? '', one),
  );
  const cli: Cli = {
    runCli: await exportOf(checkout ?? '', 'runCli'),
    services: await Promise.all(services),
  };
  const without = (await commandWords(cli)).filter(
    (wanted) => !words.some((line) => wanted.every((word) => line.has(word))),
  );
  assert.deepEqual(without, [], 'commands and options that no line of command-lines.txt has');
  const askAll = async (): Promise<unknown> => {
    const directory = mkdtempSync(path.join(scratch, 'lines-'));
    const asked: Record<string, unknown> = {};
    for (const line of lines) asked[line] = await askedBy(cli, line, directory, backup);
    return asked;
  };
  // Some lines make a random secret.
  write('command-lines.json', common(await askAll(), await askAll()));
}

async function makeInterfaces(): Promise<void> {
  const directory = path.join(scratch, 'interfaces');
  mkdirSync(directory);
  cpSync(path.join(scratch, 'made'), directory, { recursive: true });
  const node = await startOneNode({ entry, directory });
  const { paths, ...rest } = (await node.call('GET', '/openapi.json')).body as { paths: object };
  const types = metricTypes(String((await node.call('GET', '/metrics')).body));
  assert.equal(await node.stop(), 0);
  write('openapi.json', { ...rest, paths }, 3);
  const own = await exportOf<Record<string, { labels: readonly string[] }>>(checkout ?? '', 'METRICS');
  write(
    'metrics.json',
    Object.fromEntries([...types].map(([key, type]) => [key, { type, labels: own[key]?.labels ?? null }])),
  );
}

/** Names of all members, however deep. */
const namesIn = (value: unknown): string[] => {
  if (Array.isArray(value)) return value.flatMap(namesIn);
  if (!isFields(value)) return [];
  const own = isFields(value['properties']) ? Object.keys(value['properties']) : [];
  return [...own, ...Object.values(value).flatMap(namesIn)];
};

async function makeConfiguration(): Promise<void> {
  const configuration = await exportOf<z.ZodType>(checkout ?? '', 'configurationSchema');
  const schema = z.toJSONSchema(configuration, { io: 'input', unrepresentable: 'any' });
  write('configuration.json', schema);
  const example = path.join(import.meta.dirname, 'configuration.yaml');
  const text = readFileSync(example, 'utf8');
  const without = namesIn(schema).filter((key) => !new RegExp(`\\b${key}:`).test(text));
  assert.deepEqual(without, [], 'keys that configuration.yaml does not have');
  checkConfiguration(entry, example, path.join(scratch, 'configuration'));
  copyFileSync(example, path.join(target, 'configuration.yaml'));
}

/** No fixture may tell where it was made. */
function checkPaths(): void {
  const unpacked = path.join(scratch, 'unpacked');
  for (const archive of ['log.tar.gz', 'snapshot.tar.gz', TAIL_FIXTURE])
    unpackDirectory(path.join(target, archive), path.join(unpacked, archive));
  const files = [target, unpacked]
    .flatMap((directory) => readdirSync(directory, { recursive: true, withFileTypes: true }))
    .filter((file) => file.isFile())
    .map((file) => path.join(file.parentPath, file.name));
  const places = [`${tmpdir()}/`, path.resolve(checkout ?? ''), import.meta.dirname];
  const telling = files.filter((file) => places.some((place) => readFileSync(file).includes(place)));
  assert.deepEqual(telling, [], 'files with a path of this machine');
}

// The addresses stay held until the process ends.
await holdBrokerAddresses(CALLERS);
const { log, state } = await releasedLog(checkout);
write('commands.json', log);
write('state.json', state);
await makeConfiguration();
await makeDirectories();
await makeUncommittedTail(entry, path.join(target, TAIL_FIXTURE));
await makeCommandLines();
await makeRestore();
const answers = [
  await ask('log.tar.gz', 0),
  await ask('log.tar.gz', LATE_MS),
  await ask('snapshot.tar.gz', 0),
];
write('answers.json', answers.reduce<unknown>(common, answers[0]), 2);
await makeInterfaces();
write('exports.json', await packageExports(checkout), 2);
checkPaths();
process.exit(0);
