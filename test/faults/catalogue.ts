/** Every fault, by family. The order is that of the table. */
import { ADOPTION } from './catalogue/adoption.ts';
import { CLOCK_FAULTS } from './catalogue/clocks.ts';
import { CRASHES } from './catalogue/crashes.ts';
import { DISKS } from './catalogue/disks.ts';
import { FILES } from './catalogue/files.ts';
import { IDENTITIES } from './catalogue/identities.ts';
import { LINKS } from './catalogue/links.ts';
import { NODES } from './catalogue/nodes.ts';
import { OPERATORS } from './catalogue/operators.ts';
import { PARTITIONS } from './catalogue/partitions.ts';
import { PLANTED } from './catalogue/planted.ts';
import { RESTARTS } from './catalogue/restarts.ts';
import { SERVERS } from './catalogue/servers.ts';
import { SETTINGS } from './catalogue/settings.ts';
import { USERS } from './catalogue/users.ts';
import type { Fault } from './fault.ts';

export const FAMILIES: Readonly<Record<string, readonly Fault[]>> = {
  servers: SERVERS,
  settings: SETTINGS,
  identities: IDENTITIES,
  restarts: RESTARTS,
  nodes: NODES,
  partitions: PARTITIONS,
  links: LINKS,
  disks: DISKS,
  clocks: CLOCK_FAULTS,
  operators: OPERATORS,
  users: USERS,
  files: FILES,
  adoption: ADOPTION,
  crashes: CRASHES,
};

export const FAULTS: readonly Fault[] = Object.values(FAMILIES).flat();

/** Tried only where they are named: their rows have to be red. */
export const PLANTED_FAULTS: readonly Fault[] = PLANTED;
