/**
 * The program of the chart's hooks and of `helm test`. It makes the Redis group match the chart's values, with the command line in
 * pollux's image. It is part of the chart, because an upgrade may keep the image of an earlier release.
 *
 * STEP is `before` or `after` Helm changes the cluster, or `test`. WANTED is the file of groups that the values describe, and
 * PREVIOUS is the file of the revision that Helm replaces. Either is empty if that revision runs no Redis.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const { STEP, WANTED, PREVIOUS, SERVER_PREFIX, TRIAL_DIRECTORY } = process.env;

/** How long each step retries. Helm waits five minutes for a hook by default. */
const RETRY_FOR_MS = { before: 20_000, after: 240_000, test: 120_000 };
const RETRY_EVERY_MS = 3_000;
const CONNECT_TIMEOUT_MS = 2_000;
/** The most settings that one `pollux group align` accepts. */
const SETTINGS_AT_ONCE = 16;
const EXIT_USAGE = 2;

const commandFile = spawnSync('sh', ['-c', 'command -v pollux'], { encoding: 'utf8' }).stdout.trim();
const requireOfPollux = createRequire(realpathSync(commandFile));

/** A failure that no retry can repair. */
class Refusal extends Error {}

/** Runs a command, and returns its output. Throws if the command fails. */
function pollux(words, input = '') {
  const { status, stdout, stderr } = spawnSync('pollux', words, { input, encoding: 'utf8' });
  if (status === 0) return stdout;
  // For `status --check`, the same exit code means a critical alert, which may clear.
  const Failure = status === EXIT_USAGE && !words.includes('--check') ? Refusal : Error;
  throw Object.assign(new Failure(`${stdout}${stderr}`.trim()), { stdout });
}

const change = (words, input) => console.log(pollux(words, input).trim());

/** The command line tries the nodes in order, so each command would otherwise wait for the node of a lost IDC. */
async function putReachableNodesFirst() {
  const reachable = [];
  const others = [];
  for (const url of process.env.POLLUX_NODES.split(',')) {
    const { hostname, port } = new URL(url);
    const socket = connect(Number(port), hostname).on('error', () => undefined);
    await once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) }).then(
      () => reachable.push(url),
      () => others.push(url),
    );
    socket.destroy();
  }
  process.env.POLLUX_NODES = [...reachable, ...others].join(',');
}

function groupIn(text) {
  if (!text) return null;
  const [[name, declaration]] = Object.entries(requireOfPollux('yaml').parse(text).groups);
  return { name, declaration };
}

const fileOf = ({ name, declaration }, servers = declaration.servers) =>
  JSON.stringify({ groups: { [name]: { ...declaration, servers } } });

const idOf = (server) => server.split('=')[0];

/** Returns the running group, or null if it is not declared. */
function show({ name }) {
  try {
    return JSON.parse(pollux(['group', 'show', name, '--json']));
  } catch (error) {
    if (error.stdout?.includes('"unknownGroup"')) return null;
    throw error;
  }
}

/** The settings that the values leave out, each as [name, value] with the value that a new pod would have. */
function readDefaults() {
  const refusalFile = `${TRIAL_DIRECTORY}/refusal`;
  if (existsSync(refusalFile))
    throw new Refusal(
      `A server does not start with redis.settings and redis.configuration:\n${readFileSync(refusalFile, 'utf8')}`,
    );
  const lines = readFileSync(`${TRIAL_DIRECTORY}/defaults`, 'utf8').matchAll(/^(\S+) (.*)$/gm);
  return [...lines].map(([, name, value]) => [name, value]);
}

function* alignCommands({ name }, settings) {
  for (let at = 0; at < settings.length; at += SETTINGS_AT_ONCE) {
    const part = settings.slice(at, at + SETTINGS_AT_ONCE);
    yield { part, words: ['group', 'align', name, ...part.flatMap((pair) => ['--set', pair.join('=')])] };
  }
}

/** The defaults that a running server does not have, because its setting was removed from the values or changed by hand. */
const differingDefaults = (wanted, defaults) =>
  [...alignCommands(wanted, defaults)].flatMap(({ part, words }) => {
    const { servers } = JSON.parse(pollux([...words, '--plan', '--json'])).plan;
    return part.filter(([name, value]) =>
      servers.some(({ settings }) => settings && settings[name] !== value),
    );
  });

/** Whether this is a pod of the chart that the values no longer have. A server that somebody added by hand is left alone. */
const isSurplus = ({ declaration }, id) =>
  id.startsWith(SERVER_PREFIX) && !declaration.servers.map(idOf).includes(id);

function moveMasterToRemainingServer(wanted, held) {
  const members = held.replicas.filter(({ id, role }) => role === 'syncSetMember' && !isSurplus(wanted, id));
  const successor = members.find(({ site }) => site === held.master.site) ?? members[0];
  if (successor === undefined)
    throw new Error(
      `${held.master.replica} is the master, and no server that remains is in sync with it, so its pod has to stay.`,
    );
  change(['group', 'switchover', wanted.name, '--to', successor.id]);
}

const replicationIdIn = (info) => /master_replid:(\w+)/.exec(info)[1];

/**
 * Deletes the data of a server that the tier has removed, which proves that the other servers have all its writes. pollux adds
 * only empty servers, so a later rollback or scale-up could not use the server's volume otherwise. The user `default` may run
 * CONFIG SET only after such a removal, so every other server keeps its data.
 */
async function emptyServer({ declaration: { access } }, entry) {
  const { Redis } = requireOfPollux('ioredis');
  const [id, host, port] = entry.split(/[=:@]/);
  const server = new Redis({
    host,
    port: Number(port),
    password: readFileSync(access.passwordFile, 'utf8').trim(),
    tls: access.tlsCaFile && { ca: readFileSync(access.tlsCaFile) },
    retryStrategy: null,
    commandTimeout: RETRY_FOR_MS.before,
  }).on('error', () => undefined);
  try {
    const info = await server.info('replication');
    const [, masterHost, masterPort] =
      /master_host:(\S+)\s+master_port:(\d+)\s+master_link_status:down/.exec(info) ?? [];
    if (masterHost === undefined) throw new Error('it is not a slave without a master');
    // With the group's replication id, the empty server would later continue at its old offset instead of copying the data.
    // A server gets a new id when it becomes a master, and the transaction keeps every client from seeing it as one.
    await server.multi().replicaof('NO', 'ONE').replicaof(masterHost, masterPort).exec();
    if (replicationIdIn(await server.info('replication')) === replicationIdIn(info))
      throw new Error('it has kept its replication id');
    await server.config('SET', 'replica-read-only', 'no');
    await server.flushall('ASYNC').finally(() => server.config('SET', 'replica-read-only', 'yes'));
    await server.save();
    console.log(`The chart has now deleted the data of ${id}, so that its volume can be used again.`);
  } catch (error) {
    console.log(
      `${id} keeps its data (${error.message}). Delete its volume claim before you scale up again.`,
    );
  } finally {
    server.disconnect();
  }
}

/** A command line before 0.6.0 applies values that stop the group's writes, and only warns of that. */
function refuseOldImage() {
  const version = pollux(['--version']).trim();
  if (/^0\.[0-5]\./.test(version))
    throw new Refusal(
      `This chart needs pollux 0.6.0 or later, but the image has ${version}. Set the value image: see docs/guides/upgrade.md.`,
    );
}

/** Makes the group match the values. `servers` are the entries of the file whose pods exist. */
function reconcile(wanted, defaults, held, servers) {
  const file = fileOf(wanted, servers);
  const surplus = held?.replicas.filter(({ id }) => isSurplus(wanted, id)) ?? [];
  if (surplus.some(({ role }) => role === 'master')) {
    // The plan comes first, so that values which are refused move no master.
    pollux(['group', 'apply', '-', '--plan'], file);
    moveMasterToRemainingServer(wanted, held);
  }
  change(['group', 'apply', '-', ...surplus.flatMap(({ id }) => ['--remove-server', id])], file);
  for (const { words } of alignCommands(wanted, differingDefaults(wanted, defaults))) change(words);
}

async function withRetries(attempt) {
  const deadlineMs = performance.now() + RETRY_FOR_MS[STEP];
  let lastMessage = '';
  for (;;) {
    try {
      await putReachableNodesFirst();
      return await attempt();
    } catch (error) {
      if (error instanceof Refusal || performance.now() > deadlineMs) throw error;
      if (error.message !== lastMessage) console.log(`${error.message}\nTrying again.\n`);
      lastMessage = error.message;
    }
    await sleep(RETRY_EVERY_MS);
  }
}

/** Returns why the change would leave a declared group without its servers, or null. */
function whyAbandoned(previous, wanted) {
  const next = `To give the group up, first run: pollux group release ${previous.name}`;
  if (wanted === null) return `These values remove all servers of the group ${previous.name}. ${next}`;
  if (wanted.name !== previous.name) return `redis.group cannot change while the group is declared. ${next}`;
  const hasTls = ({ declaration }) => declaration.access.tlsCaFile !== undefined;
  return hasTls(wanted) === hasTls(previous)
    ? null
    : `redis.tls cannot change while the group is declared. ${next}`;
}

/** Applies everything but new servers. If that fails, Helm changes nothing, so no pod gets a value that the group has refused. */
async function before(wanted, defaults) {
  const previous = groupIn(PREVIOUS);
  if (previous === null) return;
  const why = whyAbandoned(previous, wanted);
  const leaving = previous.declaration.servers.filter((one) => why !== null || isSurplus(wanted, idOf(one)));
  if (leaving.length === 0) {
    try {
      await withRetries(() => pollux(['group', 'align', wanted.name, '--plan']));
    } catch (error) {
      // This upgrade may be what repairs the nodes or the servers, so it must not wait for them.
      console.log(`${error.message}\nThe group cannot be compared now, and is changed after the upgrade.`);
      return;
    }
  }
  await withRetries(async () => {
    const held = show(previous);
    if (held === null) return;
    if (why !== null) throw new Refusal(why);
    const present = wanted.declaration.servers.filter((one) =>
      held.replicas.some(({ id }) => id === idOf(one)),
    );
    reconcile(wanted, defaults, held, present);
    for (const server of leaving) await emptyServer(wanted, server);
  });
}

async function after(wanted, defaults) {
  await withRetries(() => {
    const held = show(wanted);
    reconcile(wanted, defaults, held, wanted.declaration.servers);
    // A server that was unreachable at its removal has no pod any more, so the tier would wait for it for ever.
    for (const { replica, stage } of held?.serverChanges ?? [])
      if (stage === 'away' && isSurplus(wanted, replica))
        change(['server', 'remove', wanted.name, replica, '--forget']);
  });
}

async function test(wanted, defaults) {
  await withRetries(() => {
    if (wanted !== null) {
      pollux(['group', 'apply', '-', '--detailed-exitcode'], fileOf(wanted));
      const names = differingDefaults(wanted, defaults).map(([name]) => name);
      if (names.length > 0)
        throw new Error(
          `The values do not state ${names.join(', ')}, but a server has another value than the default.`,
        );
    }
    change(['status', '--check', '--ignore-owners']);
  });
}

try {
  refuseOldImage();
  const wanted = groupIn(WANTED);
  await { before, after, test }[STEP](wanted, wanted === null ? [] : readDefaults());
} catch (error) {
  console.log(
    `${error.message}\nThis step has failed. If a pod does not run, see "Install" in docs/guides/kubernetes.md.`,
  );
  process.exitCode = 1;
}
