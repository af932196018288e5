/** What each command does, once nothing forbids it. Null where the answer comes later, or never. */
import type { RedisCommand } from '../../../../src/redis/connections.ts';
import { DATA_COMMANDS } from '../command-table.ts';
import { infoText } from '../info-text.ts';
import { type AnyReply, ErrorReply, NIL, OK } from '../reply.ts';
import type { ServerProcess } from '../server-process.ts';
import type { Session } from '../session.ts';
import { runAccessCommand } from './access-commands.ts';
import { runClientCommand } from './client-commands.ts';
import { runConfigCommand } from './config-commands.ts';
import { keyCountOf, runFunctionCommand } from './function-commands.ts';
import { runReplicationCommand } from './replication-commands.ts';

const SCRIPT_COMMANDS = new Set(['eval', 'evalsha', 'script|load', 'script|flush']);

export function runCommand(
  process: ServerProcess,
  session: Session,
  name: string,
  command: RedisCommand,
  inTransaction = false,
): AnyReply | typeof NIL {
  if (name in DATA_COMMANDS) return process.data.run(session, name, command, !inTransaction);
  const [, first = '', second = ''] = command;
  const family = name.split('|')[0];
  process.host.journal.executing(process, session, name);
  if (family === 'acl') return runAccessCommand(process, session, name, command);
  if (family === 'function') return runFunctionCommand(process, name, command);
  if (family === 'client') return runClientCommand(process, session, name, command);
  if (family === 'config') return runConfigCommand(process, name, command);
  if (SCRIPT_COMMANDS.has(name)) return process.data.runScriptCommand(session, name, command);
  switch (name) {
    case 'ping':
      return 'PONG';
    case 'hello':
      session.clientName = command.at(-1) ?? '';
      return ['server', 'redis'];
    case 'auth':
      return authenticate(process, session, command);
    case 'info':
      if (session.clientName !== '') session.probedMs = process.nowMs();
      return (process.host.info ?? infoText)(process, command.slice(1));
    case 'multi':
      if (session.transaction !== null) return new ErrorReply('ERR MULTI calls can not be nested');
      session.transaction = [];
      return OK;
    case 'discard':
      if (session.transaction === null) return new ErrorReply('ERR DISCARD without MULTI');
      session.transaction = null;
      session.transactionBroken = false;
      return OK;
    case 'set':
      process.write(session, {
        key: first,
        value: second,
        ...(command[3] === 'PX' && { expiresAtMs: process.timeOfDayMs() + Number(command[4]) }),
      });
      return OK;
    case 'get':
      return process.read(first) ?? NIL;
    case 'exists':
      return command.slice(1).filter((key) => process.data.keyspace.has(key) || process.read(key) !== null)
        .length;
    case 'dbsize':
      return keyCountOf(process.writes);
    case 'wait':
      if (process.link.master !== null)
        return new ErrorReply(
          'ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0',
        );
      return process.waiters.wait(session, Number(first), Number(second), inTransaction);
    case 'pubsub|numsub':
      return command.slice(2).flatMap((channel) => [channel, 0]);
    case 'script|kill':
      return killScript(process);
    case 'save':
      process.host.saved(process);
      return OK;
    default:
      return (
        runReplicationCommand(process, session, name, command) ??
        (['psync', 'replconf'].includes(name)
          ? null
          : new ErrorReply(`ERR the model does not know '${name}'`))
      );
  }
}

function killScript({ host }: ServerProcess): AnyReply {
  if (host.trouble === 'scriptThatWrote')
    return new ErrorReply('UNKILLABLE Sorry the script already executed write commands');
  if (host.trouble !== 'script') return new ErrorReply('NOTBUSY No scripts in execution right now.');
  host.trouble = null;
  return OK;
}

function authenticate(process: ServerProcess, session: Session, command: RedisCommand): AnyReply {
  const [, first = '', second] = command;
  const [name, password] = second === undefined ? ['default', first] : [first, second];
  const user = process.access.of(name);
  if (user?.takes(password) !== true) {
    return new ErrorReply('WRONGPASS invalid username-password pair or user is disabled.');
  }
  session.user = user;
  return OK;
}
