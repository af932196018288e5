/**
 * A server farm: groups of the simulator's model servers behind real TCP, in a few child processes. All servers have the
 * address of one machine, and differ by port. A group lives in one process.
 */
import pLimit from 'p-limit';
import { z } from 'zod';
import { WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { LOOPBACK, type Machine } from '../../support/machine.ts';
import { freePort } from '../../support/ports.ts';
import { forkBeside } from '../processes/forked.ts';
import type { FarmQuestion } from '../processes/server-farm.ts';
import { buildGroup, type Group, positions, type Servers } from './servers.ts';

/** A server has a listener and about eight connections, and a process may have 20,000 descriptors. */
const GROUPS_PER_PROCESS = 350;
/** The smallest that Redis allows. The model keeps an object for each ping until the backlog is full. */
const BACKLOG = 'repl-backlog-size 16384';

export type Farm = Servers & {
  /** Cuts replication between the servers of this site and all others; null ends that. */
  isolate(site: string | null): Promise<void>;
};

async function startProcess(groupPositions: readonly number[], machine: Machine) {
  const forked = forkBeside('server-farm', machine.command);
  const inTurn = pLimit(1);
  const tell = async (question: FarmQuestion): Promise<void> => {
    await inTurn(() => forked.ask(question, z.literal('done'), WAIT_LIMIT_MS));
  };
  const servers: { port: number; site: string; fileText: string }[] = [];
  const groups: Group[] = [];
  for (const position of groupPositions) {
    const group = await buildGroup(position, async (site, config) => {
      const port = await freePort();
      servers.push({ port, site, fileText: [...config, BACKLOG].join('\n') });
      return {
        address: `${machine.address}:${port}`,
        port,
        kill: () => tell({ ask: 'kill', port }),
        start: () => tell({ ask: 'start', port }),
      };
    });
    groups.push(group);
  }
  await tell({ ask: 'open', ip: machine.address, servers });
  return { forked, tell, groups };
}

export async function startFarm(count: number, machine: Machine = LOOPBACK): Promise<Farm> {
  const all = positions(count);
  const processes = await Promise.all(
    positions(Math.ceil(count / GROUPS_PER_PROCESS)).map((nth) =>
      startProcess(all.slice(nth * GROUPS_PER_PROCESS, (nth + 1) * GROUPS_PER_PROCESS), machine),
    ),
  );
  return {
    groups: processes.flatMap(({ groups }) => groups),
    pids: processes.map(({ forked }) => forked.pid),
    isolate: async (site) => {
      await Promise.all(processes.map(({ tell }) => tell({ ask: 'isolate', site })));
    },
    close: async () => {
      await Promise.all(processes.map(({ forked }) => forked.end()));
    },
  };
}
