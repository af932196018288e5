/** Subcommands of SENTINEL that change something, or that would on a real Sentinel. */
import { isIP } from 'node:net';
import { type AdoptionTerms, declarationOf, placeServers } from '../../core/adoption/course.ts';
import { isLoopback } from '../../core/adoption/survey.ts';
import { SERVER_IS_BUSY } from '../../core/leader/control-dispatcher.ts';
import { matchesGlob } from '../../core/primitives/glob.ts';
import { clusterName, type GroupName, groupKey, groupName } from '../../core/primitives/identifiers.ts';
import { GROUP_DEFAULTS, LIMITS } from '../../core/primitives/limits.ts';
import { notGivenBack } from '../../core/state/groups/releases.ts';
import { changeOf } from '../../core/state/groups/settings.ts';
import type { BrokerGroup } from '../../core/state/state.ts';
import { array, bulks, error, integer, OK, record, type SentinelReply } from '../reply.ts';
import {
  MANY,
  NO_SUCH_MASTER,
  namedGroup,
  operatorOf,
  refusedBy,
  type SentinelCall,
  type SentinelCommand,
  whileCurrent,
  wrongNumber,
} from './command.ts';

const DUPLICATE = error('ERR Duplicate master name.');
const LARGEST_PORT = 65_535;
/** MONITOR and REMOVE wait this long for their change at this node, so that the next line of a script sees it. */
const TAKES_EFFECT_MS = 5_000;
/**
 * REMOVE waits this long for the servers to be released. A server that is down never is, and Jedis gives up on a
 * reply after 2 s.
 */
const RELEASE_MS = 1_500;
/**
 * A refused MONITOR waits this long for the group to appear, in case the same MONITOR at another node caused
 * the refusal.
 */
const RIVAL_MONITOR_MS = 1_000;
/**
 * How MONITOR retries if its preflight finds another preflight running on the same server. The other one may be
 * slow, or may have been refused too.
 */
const AFTER_COLLISION = { waitMs: 5_000, tries: 3 } as const;

/** Parses a signed 64-bit integer as Redis does (no `+`, no leading zeros); null for anything else. */
function integerIn(text: string): number | null {
  if (!/^(?:0|-?[1-9]\d{0,18})$/.test(text)) return null;
  const value = BigInt(text);
  return value >= -(2n ** 63n) && value < 2n ** 63n ? Number(value) : null;
}

/**
 * Validates MONITOR's arguments in the same order as a Sentinel; null if they are valid. The one difference
 * is that port 0 is refused.
 */
function wrongWords([, ip = '', portText = '', quorumText = '']: readonly string[]): SentinelReply | null {
  const quorum = integerIn(quorumText);
  if (quorum === null) return error('ERR Invalid quorum');
  const port = integerIn(portText);
  if (port === null) return error('ERR Invalid port');
  if (quorum <= 0) return error('ERR Quorum must be 1 or greater.');
  if (isIP(ip) === 0) return error('ERR Invalid IP address or hostname specified');
  return port < 1 || port > LARGEST_PORT ? error('ERR Invalid port number.') : null;
}

type Named = Pick<AdoptionTerms, 'cluster' | 'name'>;

/** Parses a master name, which is a group's own name or `cluster/name`; null for an invalid name. */
function nameIn({ listener: { options } }: SentinelCall, text: string): Named | null {
  const slash = text.indexOf('/');
  const cluster = slash < 0 ? options.defaultCluster : clusterName(text.slice(0, slash));
  const name: GroupName = groupName(text.slice(slash + 1));
  const isFit = [cluster, name].every(
    (word) =>
      /^[A-Za-z0-9._-]+$/.test(word) && word.length <= LIMITS.nameCharacters && !/^\.{1,2}$/.test(word),
  );
  return isFit ? { cluster, name } : null;
}

/**
 * The settings of a group that SENTINEL MONITOR declares: the strongest write policy that its IDCs allow, relaxed
 * when too few slaves are left. Writes must never stop, because applications written for Sentinel do not wait for
 * acknowledgements.
 */
const termsOf = (named: Named, sites: ReadonlySet<string>): AdoptionTerms => ({
  ...named,
  watchOnly: false,
  ...GROUP_DEFAULTS,
  policy: sites.size > 1 ? 'cross-idc' : 'majority',
  onShortage: 'degrade',
  owner: '',
  labels: {},
});

const sayRanges = (): string =>
  'Add a range to addressRanges in the configuration of the nodes, or declare the group with `pollux group add`.';

async function declare(call: SentinelCall, named: Named, master: string, by: string): Promise<SentinelReply> {
  const { listener } = call;
  const slaves = await listener.sentinels.slavesOf(master);
  if (!slaves.ok) return refusedBy(slaves.refusal);
  const local = slaves.value.find((address) => isLoopback(address) && !isLoopback(master));
  if (local !== undefined) {
    return error(
      `ERR notPlaced: Slave ${local} is another server on every host; set replica-announce-ip there.`,
    );
  }
  const found = [master, ...slaves.value].map((address) => ({ address, priority: 100 }));
  const placed = placeServers(found, { said: new Map(), idcOfAddress: listener.idcOfAddress }, sayRanges);
  if (!placed.ok) return refusedBy(placed.refusal);
  const terms = termsOf(named, new Set(placed.value.map(({ site }) => site)));
  const declaration = declarationOf(terms, placed.value);
  const reply = await listener.nodeApi.submit({ type: 'addGroup', declaration, planOnly: false, by });
  if (reply.ok) return OK;
  const isTaken = reply.refusal.code === 'duplicateName' && reply.refusal.field === 'name';
  return isTaken ? DUPLICATE : refusedBy(reply.refusal);
}

const hasServer = (group: BrokerGroup, address: string): boolean =>
  !group.watchOnly && group.replicas.some(({ endpoints }) => Object.values(endpoints).includes(address));

/**
 * Setup scripts send MONITOR to every Sentinel, in turn or at once. Here the first call declares the group for all
 * nodes, and the repeated calls have to answer OK too.
 */
async function declareOnce(
  call: SentinelCall,
  named: Named,
  master: string,
  by: string,
): Promise<SentinelReply> {
  const { nodeApi, held } = call.listener;
  const key = groupKey(named.cluster, named.name);
  const declared = (): BrokerGroup | undefined => nodeApi.state().groups.get(key);
  let reply = DUPLICATE;
  for (let tries = 0; tries < AFTER_COLLISION.tries && declared() === undefined; tries += 1) {
    reply = await declare(call, named, master, by);
    if (reply.kind !== 'error' || !reply.text.includes(SERVER_IS_BUSY)) break;
    await held.until(() => declared() !== undefined, AFTER_COLLISION.waitMs);
  }
  if (reply !== OK) {
    await held.until(() => declared() !== undefined, RIVAL_MONITOR_MS);
    const group = declared();
    if (group === undefined || !hasServer(group, master)) return reply;
  }
  // A follower may get the leader's reply before it has applied the declaration.
  const hasMaster = (): boolean => (declared()?.master ?? null) !== null;
  await held.until(() => hasMaster() && nodeApi.masterStanding(key).kind !== 'awaitsSlaves', TAKES_EFFECT_MS);
  return OK;
}

/**
 * SENTINEL MONITOR declares a group from the address of its master, whose INFO names the slaves. The group passes the
 * same preflight as any other, which takes a moment. Errors have the order and the words of a Sentinel. The quorum is
 * always a majority of the nodes.
 */
export const monitor: SentinelCommand = {
  name: 'sentinel|monitor',
  words: [4, 4],
  run: whileCurrent((call) => {
    const { words } = call;
    const wrong = wrongWords(words);
    if (wrong !== null) return wrong;
    const [text = '', ip = '', port = ''] = words;
    const address = `${isIP(ip) === 6 ? `[${ip}]` : ip}:${port}`;
    const known = namedGroup(call);
    if (known !== null && !hasServer(known, address)) return DUPLICATE;
    const named = known ?? nameIn(call, text);
    if (named === null)
      return error('ERR invalidRequest: a group has a name of letters, digits, dot, _ and -.');
    return declareOnce(call, named, address, operatorOf(call));
  }),
};

/** Settings of a Sentinel without a counterpart here, and what to use instead. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  'auth-user': 'passwords are in the configuration of the nodes',
  'auth-pass': 'passwords are in the configuration of the nodes',
  'notification-script': 'nodes run no scripts; subscribe to the events, or read /metrics',
  'client-reconfig-script': 'nodes run no scripts; subscribe to +switch-master',
  'rename-command': 'managed servers keep the names of their commands',
  'master-reboot-down-after-period': 'a restarted master is fenced and never waited for',
  'primary-reboot-down-after-period': 'a restarted master is fenced and never waited for',
};

/**
 * The options of SENTINEL SET that pollux decides itself. Setup scripts set them, so any valid value is accepted,
 * without effect.
 */
const DECIDED: ReadonlySet<string> = new Set(['quorum', 'failover-timeout', 'parallel-syncs']);

type Wish = { readonly downAfterMs: number | null };

function wishOf(options: readonly string[]): Wish | SentinelReply {
  let downAfterMs: number | null = null;
  for (let at = 0; at < options.length; at += 2) {
    const name = (options[at] ?? '').toLowerCase();
    const value = options[at + 1];
    if (value !== undefined && Object.hasOwn(ELSEWHERE, name)) {
      return error(`ERR '${name}' is not set here: ${ELSEWHERE[name]}`);
    }
    const known = name === 'down-after-milliseconds' || DECIDED.has(name);
    if (value === undefined || !known) {
      return error(`ERR Unknown option or number of arguments for SENTINEL SET '${options[at] ?? ''}'`);
    }
    const number = /^\d{1,15}$/.test(value) ? Number(value) : 0;
    if (number <= 0) return error(`ERR Invalid argument '${value}' for SENTINEL SET '${name}'`);
    if (name === 'down-after-milliseconds') downAfterMs = number;
  }
  return { downAfterMs };
}

/**
 * SENTINEL SET commits `down-after-milliseconds` as the group's busy timeout (`patienceMs`). Nothing is changed
 * unless all options are valid.
 */
export const set: SentinelCommand = {
  name: 'sentinel|set',
  words: [3, MANY],
  run: whileCurrent(async (call) => {
    const { listener, words } = call;
    const group = namedGroup(call);
    if (group === null) return NO_SUCH_MASTER;
    const wish = wishOf(words.slice(1));
    if ('kind' in wish) return wish;
    if (wish.downAfterMs === null) return OK;
    const reply = await listener.nodeApi.submit({
      type: 'propose',
      command: {
        type: 'group.set',
        key: group.key,
        ...changeOf({ patienceMs: wish.downAfterMs }),
        by: operatorOf(call),
        wallMs: listener.clock.now().wallMs,
      },
    });
    return reply.ok ? OK : refusedBy(reply.refusal);
  }),
};

/** True if the group existed earlier. Its history entries remain after its removal. */
function wasRemoved(call: SentinelCall): boolean {
  const named = nameIn(call, call.words[0] ?? '');
  if (named === null) return false;
  const key = groupKey(named.cluster, named.name);
  const { groups, history } = call.listener.nodeApi.state();
  return !groups.has(key) && history.some(({ group }) => group === key);
}

/**
 * SENTINEL REMOVE releases the group. Its servers keep running unmanaged. Like MONITOR, it may be sent to
 * every node.
 */
export const remove: SentinelCommand = {
  name: 'sentinel|remove',
  words: [1, 1],
  run: whileCurrent(async (call) => {
    const { listener } = call;
    const group = namedGroup(call);
    if (group === null) return wasRemoved(call) ? OK : NO_SUCH_MASTER;
    const reply = await listener.nodeApi.submit({
      type: 'removeGroup',
      group: group.key,
      by: operatorOf(call),
    });
    if (!reply.ok && reply.refusal.code !== 'unknownGroup') return refusedBy(reply.refusal);
    // A follower may get the leader's reply before it has applied the removal.
    await listener.held.until(() => !listener.nodeApi.state().groups.has(group.key), TAKES_EFFECT_MS);
    // The record of a finished release stays in the state for a while, so look at its servers.
    await listener.held.until(() => {
      const release = listener.nodeApi.state().releases.get(group.key);
      return release === undefined || notGivenBack(release).length === 0;
    }, RELEASE_MS);
    return OK;
  }),
};

const IN_PROGRESS = error('INPROG Failover already in progress');

/** SENTINEL FAILOVER starts a planned move that loses nothing. As on a Sentinel, the reply comes when it has begun. */
export const failover: SentinelCommand = {
  name: 'sentinel|failover',
  words: [1, 2],
  run: whileCurrent(async (call) => {
    const { listener, words } = call;
    const [, how] = words;
    if (how !== undefined && how.toLowerCase() !== 'coordinated') return error('ERR syntax error');
    const group = namedGroup(call);
    if (group === null) return NO_SUCH_MASTER;
    if (group.phase.kind !== 'active') return IN_PROGRESS;
    const by = operatorOf(call);
    const reply = await listener.nodeApi.submit({
      type: 'switchover',
      group: group.key,
      to: null,
      planOnly: false,
      by,
    });
    if (reply.ok) return OK;
    switch (reply.refusal.code) {
      case 'busy':
        return IN_PROGRESS;
      case 'unprovable':
      case 'brokerUnreachable':
        return error(`NOGOODSLAVE No suitable replica to promote: ${reply.refusal.message}`);
      default:
        return refusedBy(reply.refusal);
    }
  }),
};

/**
 * SENTINEL RESET makes a Sentinel forget what it found out itself. Here everything is declared and stays, and the
 * reply only counts the matching masters.
 */
export const resetMasters: SentinelCommand = {
  name: 'sentinel|reset',
  words: [1, 1],
  run: whileCurrent(({ listener, user, words: [pattern = ''] }) => {
    const groups = [...listener.directory.visible(listener.nodeApi.state(), user)];
    return integer(groups.filter((group) => matchesGlob(pattern, listener.directory.nameOf(group))).length);
  }),
};

/**
 * SENTINEL CONFIG GET shows the settings that a Sentinel has for all masters, never passwords. They are set in the
 * node's configuration.
 */
const SETTINGS = [
  ['resolve-hostnames', 'yes'],
  ['announce-hostnames', 'yes'],
  ['announce-ip', ''],
  ['announce-port', '0'],
  ['sentinel-user', ''],
  ['sentinel-pass', ''],
] as const;

/** Accepts only the values that are already in force, such as `resolve-hostnames yes` in a setup script. */
function setConfiguration(words: readonly string[]): SentinelReply {
  if (words.length === 0 || words.length % 2 === 1) return wrongNumber('sentinel|config');
  for (let at = 0; at < words.length; at += 2) {
    const [name = '', value = ''] = words.slice(at, at + 2);
    const present = SETTINGS.find(([known]) => known === name.toLowerCase())?.[1];
    if (present === undefined) return error(`ERR Invalid argument '${name}' to SENTINEL CONFIG SET`);
    if (value.toLowerCase() !== present)
      return error(
        `ERR '${name}' is not set here: addresses and logins are in the configuration of the nodes`,
      );
  }
  return OK;
}

export const configuration: SentinelCommand = {
  name: 'sentinel|config',
  words: [1, MANY],
  run: ({ words: [what = '', ...patterns] }) => {
    if (what.toLowerCase() === 'set') return setConfiguration(patterns);
    if (what.toLowerCase() !== 'get') return error('ERR Only SENTINEL CONFIG GET / SET are supported.');
    if (patterns.length === 0) return wrongNumber('sentinel|config');
    return record(
      SETTINGS.filter(([name]) => patterns.some((pattern) => matchesGlob(pattern.toLowerCase(), name))),
    );
  },
};

/**
 * Subcommands about a Sentinel's own workings, which a node does not have: scripts, a state file and simulated
 * crashes. Each replies like a Sentinel that has nothing to report.
 */
export const pendingScripts: SentinelCommand = {
  name: 'sentinel|pending-scripts',
  words: [0, 0],
  run: () => array([]),
};

/** Committed state is always on disk. */
export const flushConfiguration: SentinelCommand = {
  name: 'sentinel|flushconfig',
  words: [0, 0],
  run: () => OK,
};

export const simulateFailure: SentinelCommand = {
  name: 'sentinel|simulate-failure',
  words: [0, MANY],
  run: () => error('ERR not here: a node is stopped or killed like any process'),
};

export const debug: SentinelCommand = {
  name: 'sentinel|debug',
  words: [0, MANY],
  run: () => error('ERR timings are settings of the node and of each group; `pollux group show` has them'),
};

export const help: SentinelCommand = {
  name: 'sentinel|help',
  words: [0, 0],
  run: () =>
    bulks([
      'SENTINEL <subcommand> [<arg> [value] [opt] ...]. Subcommands are:',
      'CKQUORUM <master-name>',
      '    Could the group be promoted now without loss?',
      'FAILOVER <master-name> [COORDINATED]',
      '    A planned move without loss.',
      'GET-MASTER-ADDR-BY-NAME <master-name>',
      'IS-MASTER-DOWN-BY-ADDR <ip> <port> <current-epoch> <runid>',
      'MASTER <master-name>',
      'MASTERS',
      'MONITOR <master-name> <ip> <port> <quorum>',
      '    Declare a group from its master, whose slaves are found.',
      'MYID',
      'REMOVE <master-name>',
      'REPLICAS <master-name>',
      'RESET <pattern>',
      'SENTINELS <master-name>',
      'SET <master-name> <option> <value> [<option> <value> ...]',
    ]),
};
