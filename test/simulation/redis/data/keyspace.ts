/**
 * Streams, hashes and sorted sets of one server. They are a function of its log of writes. So whatever replicates, saves or
 * loses that log does the same to them, and the effects of one script stay together.
 */
import { must } from '../../../../src/core/primitives/assert.ts';
import type { Write } from '../replication-stream.ts';

/** A change as a master replicates it: it depends on no clock and cannot fail. */
export type Effect =
  | readonly ['XADD', key: string, id: string, ...fields: string[]]
  | readonly ['XDEL', key: string, ...ids: string[]]
  | readonly ['XTRIM', key: string, ...ids: string[]]
  /** Makes the Stream and the group where they are missing. */
  | readonly ['SETID', key: string, group: string, id: string]
  | readonly ['DELCONSUMER', key: string, group: string, consumer: string]
  | readonly ['XCLAIM', key: string, group: string, id: string, consumer: string, atMs: string, count: string]
  | readonly ['XACK', key: string, group: string, id: string]
  | readonly ['HSET' | 'ZADD', key: string, name: string, value: string]
  | readonly ['HDEL' | 'ZREM', key: string, name: string]
  | readonly ['DEL', key: string];

/** Stands for the key in the write of a function library. */
export const LIBRARY = '(library)';

export type Pending = { readonly consumer: string; readonly atMs: number; readonly count: number };
export type Group = {
  lastId: string;
  readonly pending: Map<string, Pending>;
  readonly consumers: Set<string>;
};

export class Stream {
  /** In the order of their ids. */
  readonly entries = new Map<string, readonly string[]>();
  readonly groups = new Map<string, Group>();
  lastId = '0-0';
  lastDeletedId = '0-0';
  added = 0;
}

const sequenceOf = (id: string): number => Number(id.slice(id.indexOf('-') + 1));

export const compareIds = (one: string, other: string): number =>
  Number.parseInt(one, 10) - Number.parseInt(other, 10) || sequenceOf(one) - sequenceOf(other);

export class Keyspace {
  readonly stringKeys = new Set<string>();
  readonly streams = new Map<string, Stream>();
  readonly hashes = new Map<string, Map<string, string>>();
  /** Scores by member. */
  readonly sortedSets = new Map<string, Map<string, string>>();
  /** How many writes of the log it holds. */
  appliedWrites = 0;

  get size(): number {
    return this.stringKeys.size + this.streams.size + this.hashes.size + this.sortedSets.size;
  }

  has(key: string): boolean {
    return this.streams.has(key) || this.hashes.has(key) || this.sortedSets.has(key);
  }

  apply(effect: Effect): void {
    const key = effect[1];
    const maps = effect[0].startsWith('H') ? this.hashes : this.sortedSets;
    switch (effect[0]) {
      case 'HSET':
      case 'ZADD':
        maps.set(key, (maps.get(key) ?? new Map<string, string>()).set(effect[2], effect[3]));
        return;
      case 'HDEL':
      case 'ZREM':
        maps.get(key)?.delete(effect[2]);
        if (maps.get(key)?.size === 0) maps.delete(key);
        return;
      case 'DEL':
        for (const ofType of [this.streams, this.hashes, this.sortedSets]) ofType.delete(key);
        return;
      default: {
        const stream = this.streams.get(key) ?? new Stream();
        this.streams.set(key, stream);
        applyToStream(stream, effect);
      }
    }
  }
}

function applyToStream(stream: Stream, effect: Effect): void {
  const groupOf = (name: string): Group => must(stream.groups.get(name), 'an effect finds its group');
  switch (effect[0]) {
    case 'XADD':
      stream.entries.set(effect[2], effect.slice(3));
      stream.lastId = effect[2];
      stream.added += 1;
      return;
    case 'XDEL':
    case 'XTRIM':
      for (const id of effect.slice(2)) {
        stream.entries.delete(id);
        if (effect[0] === 'XDEL' && compareIds(id, stream.lastDeletedId) > 0) stream.lastDeletedId = id;
      }
      return;
    case 'SETID':
      if (stream.groups.has(effect[2])) groupOf(effect[2]).lastId = effect[3];
      else stream.groups.set(effect[2], { lastId: effect[3], pending: new Map(), consumers: new Set() });
      return;
    case 'DELCONSUMER':
      groupOf(effect[2]).consumers.delete(effect[3]);
      return;
    case 'XCLAIM': {
      const [, , group, id, consumer, atMs, count] = effect;
      groupOf(group).consumers.add(consumer);
      groupOf(group).pending.set(id, { consumer, atMs: Number(atMs), count: Number(count) });
      return;
    }
    case 'XACK':
      groupOf(effect[2]).pending.delete(effect[3]);
  }
}

const keyspaces = new WeakMap<readonly Write[], Keyspace>();

/** A log only grows, so each call applies what was added since the last. */
export function keyspaceOf(writes: readonly Write[]): Keyspace {
  const keyspace = keyspaces.get(writes) ?? new Keyspace();
  if (keyspace.appliedWrites === 0) keyspaces.set(writes, keyspace);
  for (; keyspace.appliedWrites < writes.length; keyspace.appliedWrites += 1) {
    const { key, effects } = must(writes[keyspace.appliedWrites], 'a write');
    if (effects !== undefined) for (const effect of effects) keyspace.apply(effect);
    else if (key !== LIBRARY) keyspace.stringKeys.add(key);
  }
  return keyspace;
}
