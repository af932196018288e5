/** Every command of the listener by its name. */

import { array, bulks, integer } from '../reply.ts';
import { client } from './client.ts';
import { MANY, type SentinelCommand, unknownSubcommand } from './command.ts';
import { echo, info, ping, quit, reset, role, select } from './general.ts';
import { acl, auth, hello } from './login.ts';
import {
  configuration,
  debug,
  failover,
  flushConfiguration,
  help,
  monitor,
  pendingScripts,
  remove,
  resetMasters,
  set,
  simulateFailure,
} from './sentinel-changes.ts';
import {
  checkQuorum,
  getMasterAddress,
  infoCache,
  isMasterDownByAddress,
  master,
  masters,
  myId,
  replicas,
  sentinels,
} from './sentinel-queries.ts';
import { patternSubscribe, patternUnsubscribe, publish, subscribe, unsubscribe } from './subscriptions.ts';

const byName = (commands: readonly SentinelCommand[]): ReadonlyMap<string, SentinelCommand> =>
  new Map(commands.map((command) => [command.name, command]));

/**
 * COMMAND and its subcommands. Clients ask for details to learn which arguments are keys. No command here takes
 * keys, so the reply is empty.
 */
const commandInfo: SentinelCommand = {
  name: 'command',
  words: [0, MANY],
  run: ({ words: [name = 'info'] }) => {
    const names = [...COMMANDS.keys(), 'sentinel'];
    switch (name.toLowerCase()) {
      case 'count':
        return integer(names.length);
      case 'list':
        return bulks([...names, ...SUBCOMMANDS.keys()]);
      case 'docs':
      case 'info':
        return array([]);
      case 'help':
        return bulks(['COMMAND COUNT, DOCS, INFO, LIST']);
      default:
        return unknownSubcommand('COMMAND', name);
    }
  },
};

export const COMMANDS = byName([
  acl,
  auth,
  client,
  commandInfo,
  echo,
  hello,
  info,
  ping,
  publish,
  quit,
  reset,
  role,
  select,
  subscribe,
  patternSubscribe,
  unsubscribe,
  patternUnsubscribe,
]);

/** The subcommands of SENTINEL by full name, such as `sentinel|master`. */
export const SUBCOMMANDS = byName([
  checkQuorum,
  configuration,
  debug,
  failover,
  flushConfiguration,
  getMasterAddress,
  help,
  infoCache,
  isMasterDownByAddress,
  master,
  masters,
  monitor,
  myId,
  pendingScripts,
  remove,
  replicas,
  resetMasters,
  sentinels,
  set,
  simulateFailure,
  { ...replicas, name: 'sentinel|slaves' },
  // Valkey's names.
  { ...getMasterAddress, name: 'sentinel|get-primary-addr-by-name' },
  { ...isMasterDownByAddress, name: 'sentinel|is-primary-down-by-addr' },
  { ...master, name: 'sentinel|primary' },
  { ...masters, name: 'sentinel|primaries' },
]);
