/** Every fault, by family. The order is that of the table. */

import { ACCESS } from './catalogue/access.ts';

import { ADOPTION } from './catalogue/adoption.ts';
import { CLOCK_FAULTS } from './catalogue/clocks.ts';
import { CRASHES } from './catalogue/crashes.ts';
import { DISCOVERY } from './catalogue/discovery.ts';
import { DISKS } from './catalogue/disks.ts';
import { FILES } from './catalogue/files.ts';
import { IDENTITIES } from './catalogue/identities.ts';
import { LINKS } from './catalogue/links.ts';
import { MASTERS } from './catalogue/masters.ts';
import { MOVES } from './catalogue/moves.ts';
import { NODES } from './catalogue/nodes.ts';
import { OPERATORS } from './catalogue/operators.ts';
import { PARTITIONS } from './catalogue/partitions.ts';
import { PLANTED } from './catalogue/planted.ts';
import { RESTARTS } from './catalogue/restarts.ts';
import { SERVER_CHANGES } from './catalogue/server-changes.ts';
import { SERVERS } from './catalogue/servers.ts';
import { SETTINGS } from './catalogue/settings.ts';
import { STATUS } from './catalogue/status.ts';
import { UNLIKE_NODES } from './catalogue/unlike-nodes.ts';
import { USERS } from './catalogue/users.ts';
import type { Fault } from './fault.ts';
import { LOG_FAULTS, type LogFault } from './heartbeats/log-faults.ts';

export type AnyFault = Fault | LogFault;

export const FAMILIES: Readonly<Record<string, readonly AnyFault[]>> = {
  servers: SERVERS,
  masters: MASTERS,
  settings: SETTINGS,
  identities: IDENTITIES,
  restarts: RESTARTS,
  'server-changes': SERVER_CHANGES,
  nodes: [...NODES, ...UNLIKE_NODES],
  partitions: PARTITIONS,
  discovery: DISCOVERY,
  links: LINKS,
  access: ACCESS,
  disks: DISKS,
  clocks: CLOCK_FAULTS,
  operators: OPERATORS,
  moves: MOVES,
  users: USERS,
  files: FILES,
  status: STATUS,
  adoption: ADOPTION,
  crashes: CRASHES,
  heartbeats: LOG_FAULTS,
};

export const FAULTS: readonly AnyFault[] = Object.values(FAMILIES).flat();

/** Tried only where they are named: their rows have to be red. */
export const PLANTED_FAULTS: readonly Fault[] = PLANTED;
