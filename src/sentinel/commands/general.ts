/** Commands that any Redis server has: INFO, PING, ECHO, QUIT, SELECT, ROLE and RESET. */

import { machine, release, type } from 'node:os';
import { splitAddress } from '../../core/primitives/address.ts';
import type { Steps } from '../../core/primitives/steps.ts';
import { addressOf, slavesOf } from '../group-directory.ts';
import { nodeId } from '../ports.ts';
import { isMasterDown, lastMaster } from '../records.ts';
import { array, bulk, bulks, OK, type SentinelReply, simple } from '../reply.ts';
import { subscriptionsOf } from '../users.ts';
import { MANY, SERVER_VERSION, type SentinelCall, type SentinelCommand } from './command.ts';
import { aboutAllGroups, mapShownGroups, whileOfUse } from './discovery.ts';

type Lines = readonly (readonly [string, string | number])[];

const uptimeSeconds = ({ listener }: SentinelCall): number =>
  Math.floor((listener.clock.now().monotonicMs - listener.startedMs) / 1_000);

const SECTIONS: Readonly<Record<string, (call: SentinelCall) => Lines>> = {
  server: (call) => {
    const { listener } = call;
    const status = listener.nodeApi.status();
    return [
      ['redis_version', SERVER_VERSION],
      ['redis_mode', 'sentinel'],
      ['os', `${type()} ${release()} ${machine()}`],
      ['arch_bits', /64|s390x/.test(process.arch) ? 64 : 32],
      ['process_id', process.pid],
      ['run_id', nodeId(listener.nodeApi.state().tierId ?? '', listener.options.self)],
      ['tcp_port', splitAddress(call.session.localAddress).port],
      ['server_time_usec', Math.round(listener.clock.now().wallMs * 1_000)],
      ['uptime_in_seconds', uptimeSeconds(call)],
      ['uptime_in_days', Math.floor(uptimeSeconds(call) / 86_400)],
      ['pollux_version', listener.options.version],
      ['pollux_node', status.node],
      ['pollux_site', status.site],
      ['pollux_role', status.role],
    ];
  },
  clients: ({ listener }) => {
    const sessions = [...listener.sessions()];
    return [
      ['connected_clients', sessions.length],
      ['maxclients', listener.mostConnections()],
      ['blocked_clients', 0],
      ['pubsub_clients', sessions.filter((session) => subscriptionsOf(session) > 0).length],
    ];
  },
  stats: ({ listener: { totals, sessions, nodeApi } }) => {
    const distinct = (kind: 'channels' | 'patterns'): number =>
      new Set([...sessions()].flatMap((session) => [...session[kind]])).size;
    return [
      ['total_connections_received', totals.connections],
      ['total_commands_processed', totals.commands],
      ['total_net_input_bytes', totals.bytesIn],
      ['total_net_output_bytes', totals.bytesOut],
      ['rejected_connections', totals.rejected],
      ['pubsub_channels', distinct('channels')],
      ['pubsub_patterns', distinct('patterns')],
      ['total_error_replies', totals.errors],
      ['pollux_applied_index', nodeApi.status().appliedIndex],
    ];
  },
  cpu: () => {
    const { user, system } = process.cpuUsage();
    return [
      ['used_cpu_sys', (system / 1e6).toFixed(6)],
      ['used_cpu_user', (user / 1e6).toFixed(6)],
    ];
  },
};

function* sentinelLines(call: SentinelCall): Steps<Lines> {
  const { listener, user } = call;
  const masters = yield* mapShownGroups(call, (group) => {
    const master = lastMaster(group);
    const sighting = listener.sightings.of(group.key, master.id);
    const status =
      group.phase.kind !== 'active' ? 'odown' : isMasterDown({ group, sighting }) ? 'sdown' : 'ok';
    const { host, port } = addressOf(master);
    const name = listener.directory.nameOf(group);
    return `name=${name},status=${status},address=${host}:${port},slaves=${slavesOf(group, user).length},sentinels=${listener.options.peers.length}`;
  });
  return [
    ['sentinel_masters', masters.length],
    ['sentinel_tilt', 0],
    ['sentinel_tilt_since_seconds', -1],
    ['sentinel_running_scripts', 0],
    ['sentinel_scripts_queue_length', 0],
    ['sentinel_simulate_failure_flags', 0],
    ...masters.map((line, position) => [`master${position}`, line] as const),
  ];
}

function sectionText(name: string, lines: Lines): string {
  const head = name === 'cpu' ? 'CPU' : `${name.charAt(0).toUpperCase()}${name.slice(1)}`;
  return `# ${head}\r\n${lines.map(([key, value]) => `${key}:${value}\r\n`).join('')}`;
}

function* infoText(call: SentinelCall): Steps<SentinelReply> {
  const wanted = call.words.map((word) => word.toLowerCase());
  const all = wanted.length === 0 || wanted.some((word) => ['all', 'default', 'everything'].includes(word));
  const parts = Object.entries(SECTIONS)
    .filter(([name]) => all || wanted.includes(name))
    .map(([name, lines]) => sectionText(name, lines(call)));
  if (all || wanted.includes('sentinel')) parts.push(sectionText('sentinel', yield* sentinelLines(call)));
  return bulk(parts.join('\r\n'));
}

/** INFO has the sections and names that tools for Sentinels read. */
export const info: SentinelCommand = {
  name: 'info',
  words: [0, MANY],
  run: whileOfUse(aboutAllGroups(infoText, { isShared: false })),
};

/** In a RESP2 subscription PING is answered as a message, because no other reply may come in between. */
export const ping: SentinelCommand = {
  name: 'ping',
  words: [0, 1],
  whileSubscribed: true,
  run: ({ session, words: [text] }) => {
    if (session.protocol === 2 && subscriptionsOf(session) > 0)
      return array([bulk('pong'), bulk(text ?? '')]);
    return text === undefined ? simple('PONG') : bulk(text);
  },
};

export const echo: SentinelCommand = {
  name: 'echo',
  words: [1, 1],
  run: ({ words: [text = ''] }) => bulk(text),
};

export const quit: SentinelCommand = {
  name: 'quit',
  words: [0, 0],
  whileSubscribed: true,
  run: ({ session }) => {
    session.isEnding = true;
    return OK;
  },
};

/** A Sentinel has no databases, but clients that were made for servers send SELECT. */
export const select: SentinelCommand = { name: 'select', words: [1, 1], run: () => OK };

function* roleAndMasters(call: SentinelCall): Steps<SentinelReply> {
  const names = yield* mapShownGroups(call, (group) => call.listener.directory.nameOf(group));
  return array([bulk('sentinel'), bulks(names)]);
}

/** ROLE names a Sentinel and the masters that it knows. */
export const role: SentinelCommand = {
  name: 'role',
  words: [0, 0],
  run: whileOfUse(aboutAllGroups(roleAndMasters)),
};

/** RESET returns a connection to its initial state. */
export const reset: SentinelCommand = {
  name: 'reset',
  words: [0, 0],
  whileSubscribed: true,
  run: ({ listener, session }) => {
    session.channels.clear();
    session.patterns.clear();
    session.protocol = 2;
    session.name = '';
    session.user = listener.users.anonymous;
    return simple('RESET');
  },
};
