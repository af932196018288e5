/**
 * The reads with which `promote` and `attach` begin. One of these actions usually follows a fence, but only after a
 * commit. So the driver sends the reads as soon as the fence is done, and they overlap with that commit.
 *
 * Only the server's very next action may use them, on the same connection, and within `readAheadValidMs`. A connection
 * ends with its process and with its term, so in between only a command from outside pollux can change the server.
 */

import type { ServerReport } from '../../core/detection/evidence.ts';
import { type ClientEntry, listClients } from '../client-list.ts';
import type { ControlConnection } from '../control-connection.ts';
import { type ActionStep, taken } from '../outcome.ts';
import { type MemoryUse, readMemoryUse } from './align.ts';

export type ServerReads = {
  readonly report: ServerReport;
  readonly users: readonly string[];
  readonly replicas: readonly ClientEntry[];
  readonly memory: MemoryUse;
};

export async function readServer(session: ControlConnection): Promise<ActionStep<ServerReads>> {
  const [report, users, replicas, memory] = await Promise.all([
    session.report(),
    session.listUsers(),
    listClients(session, 'replica'),
    readMemoryUse(session),
  ]);
  if (!report.ok) return report;
  if (!users.ok) return users;
  if (!replicas.ok) return replicas;
  if (!memory.ok) return memory;
  return taken({ report: report.value, users: users.value, replicas: replicas.value, memory: memory.value });
}

export type ReadAhead = {
  readonly session: ControlConnection;
  readonly sentMs: number;
  readonly reads: Promise<ActionStep<ServerReads>>;
};

/** The result of the reads that were sent ahead on this connection. Null if there were none, or if they failed. */
export async function readsAhead(
  ahead: ReadAhead | null,
  session: ControlConnection,
): Promise<ServerReads | null> {
  const reads = ahead?.session === session ? await ahead.reads : null;
  return reads?.ok === true ? reads.value : null;
}
