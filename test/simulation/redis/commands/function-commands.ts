/** `FUNCTION`: one library. It travels and is saved as a write does, but it is no key. */
import type { RedisCommand } from '../../../../src/redis/connections.ts';
import { keyspaceOf, LIBRARY } from '../data/keyspace.ts';
import type { Write } from '../replication-stream.ts';
import { type AnyReply, OK } from '../reply.ts';
import type { ServerProcess } from '../server-process.ts';

export const keyCountOf = (writes: readonly Write[]): number => keyspaceOf(writes).size;

/** The description of the library's function; empty without a library. */
export const libraryOf = (writes: readonly Write[]): string =>
  writes.findLast(({ key }) => key === LIBRARY)?.value ?? '';

export function runFunctionCommand(process: ServerProcess, name: string, command: RedisCommand): AnyReply {
  if (name === 'function|list') {
    const description = libraryOf(process.writes);
    return description === '' ? [] : [['functions', [['description', description]]]];
  }
  const write = { key: LIBRARY, value: /description="(.*)"/.exec(command.at(-1) ?? '')?.[1] ?? '' };
  process.writes.push(write);
  process.produce('write', write);
  return OK;
}
