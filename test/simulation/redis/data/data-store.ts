/** Runs the commands on Streams, hashes and sorted sets for one server process: alone, in scripts, or blocking. */
import { createHash } from 'node:crypto';
import type { RedisCommand } from '../../../../src/redis/connections.ts';
import { DATA_COMMANDS, factsOf, fullName } from '../command-table.ts';
import { runCommand } from '../commands/run-command.ts';
import { type AnyReply, ErrorReply, NIL, OK } from '../reply.ts';
import type { ServerProcess } from '../server-process.ts';
import type { Session } from '../session.ts';
import { CommandError, numberAfter, type Run } from './data-command.ts';
import { type Effect, type Keyspace, keyspaceOf } from './keyspace.ts';
import { runLua } from './lua.ts';
import { partsOfRead } from './stream-commands.ts';

export class DataStore {
  readonly #process: ServerProcess;
  /** By SHA-1. They are neither saved nor replicated. */
  readonly #scripts = new Map<string, string>();
  readonly #blocked = new Map<Session, RedisCommand>();
  #effects: Effect[] = [];
  /** False after a script's `redis.set_repl(redis.REPL_NONE)`. Such a script has to undo what it writes meanwhile. */
  #isReplicating = true;

  constructor(process: ServerProcess) {
    this.#process = process;
  }

  get keyspace(): Keyspace {
    return keyspaceOf(this.#process.writes);
  }

  /** Null while the client waits for entries. */
  run(session: Session, name: string, command: RedisCommand, mayBlock: boolean): AnyReply | typeof NIL {
    const reply = this.#answer(name, command);
    if (reply !== null) return reply;
    return mayBlock && name === 'xread' && this.#block(session, command) ? null : NIL;
  }

  runScriptCommand(
    session: Session,
    name: string,
    [, first = '', second = '', ...words]: RedisCommand,
  ): AnyReply | typeof NIL {
    if (name === 'script|load') return this.#remember(second);
    if (name === 'script|flush') {
      this.#scripts.clear();
      return OK;
    }
    const source = this.#scripts.get(name === 'eval' ? this.#remember(first) : first);
    if (source === undefined) return new ErrorReply('NOSCRIPT No matching script. Please use EVAL.');
    // A script with flags is refused as a whole; one without them fails at its first write.
    const isReadOnly = /^#!.*no-writes/.test(source);
    const refusal = source.startsWith('#!') && !isReadOnly ? this.#process.writeRefusal() : null;
    const call = (command: RedisCommand): AnyReply => this.#callFromScript(session, command, isReadOnly);
    const reply =
      refusal ?? runLua(source, words.slice(0, Number(second)), words.slice(Number(second)), call);
    this.#isReplicating = true;
    return reply ?? NIL;
  }

  /** Makes one write of all that a command, script or transaction has changed. False if that is nothing. */
  commit(session: Session): boolean {
    if (this.#effects.length === 0) return false;
    const effects = this.#effects;
    this.#effects = [];
    this.keyspace.appliedWrites += 1;
    this.#process.write(session, { key: '', value: '', effects });
    if (effects.some(([kind]) => kind === 'XADD')) this.#wakeReaders();
    return true;
  }

  #remember(source: string): string {
    const sha = createHash('sha1').update(source).digest('hex');
    this.#scripts.set(sha, source);
    return sha;
  }

  #callFromScript(session: Session, command: RedisCommand, isReadOnly: boolean): AnyReply {
    const name = fullName(command);
    if (name === 'set_repl') {
      this.#isReplicating = command[1] === 'all';
      return OK;
    }
    if (name === 'publish') {
      // Like a ping, a message moves the offset and is stored nowhere.
      this.#process.produce('ping', null);
      return 0;
    }
    const facts = factsOf(name);
    if (facts === null) throw new Error(`a script calls ${name}, which the model does not know`);
    if (isReadOnly && facts.isWrite)
      return new ErrorReply('ERR Write commands are not allowed from read-only scripts.');
    const reply =
      this.#process.refusal(session, name, command) ??
      runCommand(this.#process, session, name, command, true);
    return reply === NIL ? null : reply;
  }

  #answer(name: string, command: RedisCommand): AnyReply {
    const { keyspace } = this;
    const run: Run = {
      keyspace,
      nowMs: this.#process.timeOfDayMs(),
      change: (effect) => {
        keyspace.apply(effect);
        if (this.#isReplicating) this.#effects.push(effect);
      },
    };
    try {
      return DATA_COMMANDS[name]?.run(run, command.slice(name.includes('|') ? 2 : 1)) ?? null;
    } catch (error) {
      if (error instanceof CommandError) return new ErrorReply(error.message);
      throw error;
    }
  }

  #block(session: Session, command: RedisCommand): boolean {
    const { options, keys, ids } = partsOfRead(command);
    const forMs = numberAfter(options, 'BLOCK');
    if (forMs === null) return false;
    const after = keys.map(
      (key, at) => (ids[at] === '$' ? this.keyspace.streams.get(key)?.lastId : ids[at]) ?? '0',
    );
    this.#blocked.set(session, [...options, 'STREAMS', ...keys, ...after]);
    const stopTimer =
      forMs === 0 ? null : this.#process.after(forMs, () => this.#process.unblock(session, null));
    session.blocked = {
      kind: 'read',
      takeBack: () => {
        stopTimer?.();
        this.#blocked.delete(session);
      },
    };
    return true;
  }

  #wakeReaders(): void {
    for (const [session, command] of this.#blocked) {
      const reply = this.#answer('xread', command);
      if (reply !== null) this.#process.unblock(session, reply);
    }
  }
}
