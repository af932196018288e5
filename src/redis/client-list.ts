/** The connections of a server, as `CLIENT LIST` and `INFO replication` show them. */

import type { ControlConnection } from './control-connection.ts';
import type { InfoFields } from './info-report.ts';
import { type ActionStep, taken } from './outcome.ts';

export type ClientEntry = {
  /** A later connection has a greater id. */
  readonly id: number;
  readonly user: string;
  readonly name: string;
  /** `N` for an ordinary client, `S` for a replica, `M` for the server's own link to its master. */
  readonly flags: string;
  /** The server's end of the connection. */
  readonly localAddress: string;
  readonly address: string;
  /** The last command that the client ran. */
  readonly command: string;
  /** Seconds since the last byte in either direction. */
  readonly idleSeconds: number;
  readonly hasUnsentReplies: boolean;
};

/** The value of the field `name=value` in a line whose fields `separator` divides; empty if it is missing. */
const valueIn = (line: string, separator: string, name: string): string =>
  line.split(`${separator}${name}=`, 2)[1]?.split(separator, 1)[0] ?? '';

/** Lists all connections of the server, or with `type` only those of its replicas, or the one to its master. */
export async function listClients(
  session: ControlConnection,
  type?: 'replica' | 'master',
): Promise<ActionStep<readonly ClientEntry[]>> {
  const list = await session.ask(['CLIENT', 'LIST', ...(type === undefined ? [] : ['TYPE', type])]);
  if (!list.ok) return list;
  const lines = String(list.value)
    .split('\n')
    .filter((line) => /^id=\d{1,15} /.test(line));
  return taken(
    lines.map((line) => ({
      id: Number(valueIn(` ${line}`, ' ', 'id')),
      user: valueIn(line, ' ', 'user'),
      name: valueIn(line, ' ', 'name'),
      flags: valueIn(line, ' ', 'flags'),
      localAddress: valueIn(line, ' ', 'laddr'),
      address: valueIn(line, ' ', 'addr'),
      command: valueIn(line, ' ', 'cmd'),
      idleSeconds: Number(valueIn(line, ' ', 'idle')),
      hasUnsentReplies: valueIn(line, ' ', 'events').includes('w'),
    })),
  );
}

export const killCommand = ({ id }: ClientEntry): readonly string[] => ['CLIENT', 'KILL', 'ID', String(id)];

type ReplicaEntry = { readonly host: string; readonly port: string; readonly state: string };

/** The replicas of a server, as they announce themselves. */
export const replicasIn = (fields: InfoFields): readonly ReplicaEntry[] =>
  [...fields]
    .filter(([name]) => /^slave\d+$/.test(name))
    .map(([, line]) => ({
      host: valueIn(`,${line}`, ',', 'ip'),
      port: valueIn(line, ',', 'port'),
      state: valueIn(line, ',', 'state'),
    }));
