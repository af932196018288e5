/** The operations that a consumer runs at one master, and their implementation with the ownership scripts. */
import { isAscii } from 'node:buffer';
import { cutKey, failureField, type NotePlace, ownerKey } from '../../core/streams/keys.ts';
import {
  ADOPT,
  CLAIM,
  LIST_PENDING,
  NOTE_ATTEMPTS,
  NOTE_DELETION,
  NOTE_FAILURES,
  PUT_ASIDE,
  READ_BACK,
  RELEASE,
  RENEW,
  TAKE,
} from '../../core/streams/ownership-scripts.ts';
import type { BrokerReply } from '../ports.ts';
import { decodeProperties } from '../stream-message.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import type { PositionedMessage } from './positions.ts';
import { listOf, type TimedLink, type Words } from './waiting.ts';

export type Claimant = { readonly consumerGroup: string; readonly session: string; readonly member: string };

/**
 * Where a new group starts. `first`: at the beginning. `at`: at the wall time `ms`. `ago`: `ms` before now, by the
 * server's clock. `wallMs` is that moment by the member's clock.
 */
export type Start = { readonly kind: 'first' | 'at' | 'ago'; readonly ms: number; readonly wallMs: number };

export const FROM_THE_BEGINNING: Start = { kind: 'first', ms: 0, wallMs: 0 };

export const startWords = ({ kind, ms, wallMs }: Start): string => `${kind} ${ms} ${wallMs}`;

export type Claim = {
  readonly stream: string;
  readonly lowestGeneration: number;
  /**
   * Set to take the queue from an owner whose lease has expired: that owner's renewal mark (a value that changes with
   * each renewal), which this member has seen unchanged for a whole lease time. Otherwise null.
   */
  readonly expiredMark: string | null;
  readonly start: Start;
};

export type Claimed = {
  readonly was: 'free' | 'own' | 'expired';
  readonly generation: number;
  readonly groupMadeAt: string | null;
};

export type ClaimAnswer = Claimed | { readonly was: 'held'; readonly mark: string };

export type QueueHold = { readonly stream: string; readonly generation: number };
export type Renewal = QueueHold & { readonly entryIds: readonly string[] };

/** How often an entry's handler has started. `isOpen`: no result of the last attempt was recorded. */
export type Attempts = { readonly entryId: string; readonly attempts: number; readonly isOpen: boolean };
export type Pending = Attempts & { readonly idleMs: number };

export type Take = {
  readonly acknowledged: readonly string[];
  /** Pending entries to fetch again. If there are none, `count` new entries are taken. */
  readonly again: readonly string[];
  readonly count: number;
  /** The byte limit of this fetch. The entry that reaches it is the last one returned. */
  readonly bytes: number;
  readonly isOrdered: boolean;
  /** Whether to return the Stream's newest id. That is optional, because Redis has to copy the last entry for it. */
  readonly wantsNewest: boolean;
  /** Whether `firstOffset` has to be exact, which costs a copy of the Stream's first and last entry. */
  readonly wantsOffset?: boolean;
};

export type FetchedEntry = {
  readonly entryId: string;
  readonly message: PositionedMessage | 'malformed' | 'forAnotherGroup';
  readonly bytes: number;
};

export type TakenEntries = {
  readonly entries: readonly FetchedEntry[];
  /** Entries that are now pending but were not returned, because they exceeded the byte limit. */
  readonly rest: readonly string[];
  readonly trimmed: number;
  /**
   * `drained`: no new entries are left. `more`: there may be more. `blocked`: this ordered queue must not be read on
   * yet, because the topic's queues are changing, or because a consumer without a claim still has entries of it.
   */
  readonly state: 'drained' | 'more' | 'blocked';
  readonly newestId: string | null;
  /** How many entries were written to the Stream before the first new one, if that is known. */
  readonly firstOffset?: number | null;
};

type DeadLetter = {
  readonly key: string;
  readonly entryId: string;
  readonly queue: number;
  readonly attempts: number;
  readonly reason: string;
};

/** What a member knew of a queue when its claim ended. `unhandled` is a lower bound of the messages that waited for a handler. */
export type EndedClaim = {
  readonly generation: number;
  readonly newestId: string;
  readonly unhandled: number;
};

/** The Redis operations of a consumer on the queues of one master. Every method may reject with BrokerError. */
export type QueueStore = {
  claim(claims: readonly Claim[]): Promise<readonly ClaimAnswer[]>;
  renew(renewals: readonly Renewal[]): Promise<readonly boolean[]>;
  /** Takes over idle entries of other consumers. `others` counts the consumers that still have pending entries. */
  adopt(
    hold: QueueHold,
    idleMs: number,
    ownIdleMs: number,
  ): Promise<Readonly<Record<'adopted' | 'trimmed' | 'others', number>>>;
  /** Lists one page of the queue's pending entries, oldest first. */
  pending(hold: QueueHold, afterId: string): Promise<readonly Pending[]>;
  take(hold: QueueHold, take: Take): Promise<TakenEntries>;
  /** Records attempts. Returns the ids of entries that were trimmed meanwhile. */
  note(
    hold: QueueHold,
    notes: readonly (Attempts & { readonly reason?: string })[],
  ): Promise<readonly string[]>;
  putAside(
    hold: QueueHold,
    letter: DeadLetter,
  ): Promise<'putAside' | 'full' | 'trimmed' | 'settled' | 'unable'>;
  /** Returns whether the Stream was deleted since that claim, and if so adds its unhandled messages to the leader's note. */
  noteDeletion(hold: QueueHold, since: EndedClaim, note: NotePlace): Promise<boolean>;
  release(hold: QueueHold): Promise<void>;
};

export type ScriptStore = QueueStore & {
  /** Lists one page of the entries that the group has fetched, newest first, and says how many there have ever been. */
  readBack(
    hold: QueueHold,
    beforeId: string | null,
  ): Promise<{ readonly position: number | null; readonly entryIds: readonly string[] }>;
};

export const renewalWords = (
  { consumerGroup, session }: Claimant,
  renewals: readonly Renewal[],
): { readonly keys: Words; readonly values: Words } => ({
  keys: renewals.flatMap(({ stream }) => [stream, ownerKey(stream, consumerGroup)]),
  values: [consumerGroup, session, ...renewals.flatMap((one) => [one.generation, one.entryIds.join(' ')])],
});

/**
 * The `QueueStore` that uses Lua scripts. Claims and renewals use a separate connection, `leases`, because the WAIT
 * that follows them blocks it.
 */
export function scriptStore(work: TimedLink, leases: TimedLink, claimant: Claimant): ScriptStore {
  const { consumerGroup, session, member } = claimant;
  const { idsPerCall, deadLetters, deadLetterBytes } = CONSUMER_LIMITS;
  const keysOf = ({ stream }: Claim | QueueHold): Words => [stream, ownerKey(stream, consumerGroup)];
  const asOwner = (script: string, hold: QueueHold, values: Words, keys: Words = []): Promise<BrokerReply> =>
    work.run(script, [...keysOf(hold), ...keys], [consumerGroup, session, hold.generation, ...values]);
  return {
    claim: async (claims) => {
      const values = claims.flatMap(({ lowestGeneration, expiredMark, start }) => [
        lowestGeneration,
        expiredMark ?? '',
        startWords(start),
      ]);
      const reply = await leases.run(CLAIM, claims.flatMap(keysOf), [
        consumerGroup,
        session,
        member,
        ...values,
      ]);
      return listOf(reply).map(claimAnswerOf);
    },
    renew: async (renewals) => {
      const { keys, values } = renewalWords(claimant, renewals);
      const reply = await leases.run(RENEW, keys, values);
      return listOf(reply).map((answer) => answer === 1);
    },
    adopt: async (hold, idleMs, ownIdleMs) => {
      const [adopted, trimmed, others] = listOf(
        await asOwner(ADOPT, hold, [member, idleMs, idsPerCall, ownIdleMs]),
      );
      return { adopted: Number(adopted), trimmed: Number(trimmed), others: Number(others) };
    },
    pending: async (hold, afterId) =>
      listOf(await asOwner(LIST_PENDING, hold, [afterId, idsPerCall])).map(pendingOf),
    take: async (hold, { acknowledged, again, count, bytes, isOrdered, wantsNewest, wantsOffset }) => {
      const flags = [isOrdered ? 'ordered' : '', wantsNewest ? 'newest' : '', wantsOffset ? 'offset' : ''];
      const values = [acknowledged.join(' '), count, bytes, again.join(' '), ...flags];
      return takenOf(await asOwner(TAKE, hold, values, [cutKey(hold.stream)]));
    },
    note: async (hold, notes) => {
      const values = notes.flatMap((note) => [note.entryId, deliveryCountOf(note)]);
      const reasons = new Map(
        notes.flatMap(({ entryId, reason }) =>
          reason === undefined ? [] : [[failureField(entryId), `${entryId} ${reason}`] as const],
        ),
      );
      const [trimmed] = await Promise.all([
        asOwner(NOTE_ATTEMPTS, hold, values),
        reasons.size > 0 && asOwner(NOTE_FAILURES, hold, [...reasons].flat()),
      ]);
      return listOf(trimmed).map(String);
    },
    putAside: async (hold, { key, entryId, queue, attempts, reason }) => {
      const values = [entryId, queue, attempts, reason, member, deadLetters, deadLetterBytes];
      const answer = String(await asOwner(PUT_ASIDE, hold, values, [key]));
      return answer === 'putAside' || answer === 'trimmed' || answer === 'settled' ? answer : 'full';
    },
    noteDeletion: async (hold, { newestId, unhandled }, { key, field }) =>
      (await asOwner(NOTE_DELETION, hold, [newestId, field, unhandled], [key])) === 1,
    readBack: async (hold, beforeId) => readBackOf(await asOwner(READ_BACK, hold, [beforeId ?? ''])),
    release: async (hold) => void (await asOwner(RELEASE, hold, [])),
  };
}

function claimAnswerOf(reply: BrokerReply): ClaimAnswer {
  const [was, value = '', madeAt] = listOf(reply).map(String);
  return was === 'free' || was === 'own' || was === 'expired'
    ? { was, generation: Number(value), groupMadeAt: madeAt || null }
    : { was: 'held', mark: value };
}

/** Redis's delivery count holds the attempts: 1 when fetched, 2n while attempt n is open, and 2n + 1 after it failed. */
const deliveryCountOf = ({ attempts, isOpen }: Attempts): number => 2 * attempts + (isOpen ? 0 : 1);

function pendingOf(reply: BrokerReply): Pending {
  const [entryId, , idleMs, deliveries] = listOf(reply);
  return {
    entryId: String(entryId),
    idleMs: Number(idleMs),
    attempts: Math.floor(Number(deliveries) / 2),
    isOpen: Number(deliveries) % 2 === 0,
  };
}

const numberOrNull = (reply: BrokerReply | undefined): number | null =>
  String(reply ?? '') === '' ? null : Number(reply);

function readBackOf(reply: BrokerReply): Awaited<ReturnType<ScriptStore['readBack']>> {
  const [position, entryIds] = listOf(reply);
  return { position: numberOrNull(position), entryIds: listOf(entryIds).map(String) };
}

function takenOf(reply: BrokerReply): TakenEntries {
  const [heads, bodies, rest, trimmed, stateWord, newestId, firstOffset] = listOf(reply);
  const state = String(stateWord);
  return {
    entries: Buffer.isBuffer(heads) && Buffer.isBuffer(bodies) ? new PackedEntries(heads, bodies).all() : [],
    rest: listOf(rest).map(String),
    trimmed: Number(trimmed),
    state: state === 'drained' || state === 'blocked' ? state : 'more',
    newestId: String(newestId) || null,
    firstOffset: numberOrNull(firstOffset),
  };
}

const ZERO = '0'.charCodeAt(0);
const COLON = ':'.charCodeAt(0);

/** Decodes the two strings in which the script TAKE returns its entries. The script `PACK` defines their format. */
class PackedEntries {
  readonly #heads: Buffer;
  readonly #bodies: Buffer;
  /** `#heads` as Latin-1, one character for each byte. Slicing it is much cheaper than decoding each text. */
  readonly #characters: string;
  readonly #isAscii: boolean;
  #at = 0;
  #bodyAt = 0;

  constructor(heads: Buffer, bodies: Buffer) {
    this.#heads = heads;
    this.#bodies = bodies;
    this.#characters = heads.toString('latin1');
    this.#isAscii = isAscii(heads);
  }

  all(): readonly FetchedEntry[] {
    const entries: FetchedEntry[] = [];
    while (this.#at < this.#heads.length) {
      const before = this.#at + this.#bodyAt;
      const entryId = this.#characters.slice(this.#at, this.#characters.indexOf(' ', this.#at));
      this.#at += entryId.length + 1;
      const message = this.#message();
      entries.push({ entryId, message, bytes: this.#at + this.#bodyAt - before });
    }
    return entries;
  }

  #message(): FetchedEntry['message'] {
    if (this.#skips('!')) return 'malformed';
    if (this.#skips('>')) return 'forAnotherGroup';
    const isResent = this.#skips('+');
    const body = this.#bodies.subarray(this.#bodyAt, this.#bodyAt + this.#length());
    this.#bodyAt += body.length;
    const id = this.#text();
    const bornWallMs = Number(this.#text());
    const key = this.#skips('-') ? null : this.#text();
    const properties = this.#skips('-') ? {} : decodeProperties(this.#heads.subarray(this.#pass(), this.#at));
    if (properties === null || !Number.isFinite(bornWallMs)) return 'malformed';
    const message = { id, key, body, properties, bornWallMs };
    return isResent ? { ...message, isResent } : message;
  }

  #skips(sign: string): boolean {
    if (this.#characters[this.#at] !== sign) return false;
    this.#at += 1;
    return true;
  }

  #length(): number {
    let length = 0;
    for (;;) {
      const byte = this.#heads[this.#at] ?? COLON;
      this.#at += 1;
      if (byte === COLON) return length;
      length = 10 * length + byte - ZERO;
    }
  }

  /** Skips a length-prefixed text, and returns its start offset. */
  #pass(): number {
    const length = this.#length();
    this.#at += length;
    return this.#at - length;
  }

  #text(): string {
    const from = this.#pass();
    return this.#isAscii
      ? this.#characters.slice(from, this.#at)
      : this.#heads.toString('utf8', from, this.#at);
  }
}
