/**
 * Compares what the worker has read from the brokers of one set, and finds what each would lack as the master. The result
 * is replicated, because the broker that it is compared with may be dead by the time that it matters.
 */

import {
  type Acl,
  type AclUser,
  canWork,
  isSameUser,
  type Lockout,
  lockoutsOf,
} from '../../core/broker-config/acl.ts';
import type { ClusterName, GroupName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { byText } from '../../core/primitives/lists.ts';
import type { Broker, LackedNames, RecordedGaps } from '../../core/state/rocketmq/broker-set-state.ts';

export const READINESS_LIMITS = {
  /** How often a set is read, and how often while one of its brokers has a gap, so that a repair soon clears the alert. */
  readEveryMs: { routine: 60_000, withGap: 10_000 },
  /** The pause after a reading is also at least this multiple of its duration, unless the set has changed. */
  restPerDuration: 5,
  setsAtOnce: 4,
  /** RocketMQ's slaves copy topics and groups every 12 s, so a name counts as lacking only after this time. */
  copiedWithinMs: 30_000,
  /** RocketMQ's default for `diskSpaceCleanForciblyRatio`. */
  diskPercent: 85,
} as const;

export type SetToCompare = {
  readonly cluster: ClusterName;
  readonly name: GroupName;
  readonly master: number | null;
  /** Changes with each election, and when a broker joins the sync state set or leaves it. */
  readonly revision: string;
  readonly brokers: readonly (Pick<Broker, 'id' | 'address' | 'gaps'> & {
    readonly isMember: boolean;
    readonly isRegistered: boolean;
  })[];
};
type Compared = SetToCompare['brokers'][number];

/** What a broker has although the plug-in cannot protect it. Each entry is a name as the alert shows it. */
export type Unprotected = { readonly settings: readonly string[]; readonly topics: readonly string[] };

export type BrokerContent = {
  readonly acl: Acl;
  /** The number of read queues of each topic. Like the next two fields, it is null if it could not be read. */
  readonly topics: ReadonlyMap<string, number> | null;
  readonly groups: ReadonlySet<string> | null;
  readonly diskShare: number | null;
  readonly unprotected: Unprotected;
  /** The first request that the broker has refused, as a whole sentence. */
  readonly refusal: string | null;
};

export type BrokerReading =
  | { readonly kind: 'unanswered' }
  /** The broker does not know the nodes' account, as after the loss of its store. */
  | { readonly kind: 'lacksAccount' }
  | { readonly kind: 'refused'; readonly why: string }
  | ({ readonly kind: 'read' } & BrokerContent);

type Readings = ReadonlyMap<number, BrokerReading>;
type Users = ReadonlyMap<string, AclUser>;

function contentOf(readings: Readings, id: number | null): BrokerContent | null {
  const reading = id === null ? undefined : readings.get(id);
  return reading?.kind === 'read' ? reading : null;
}

const usersIn = (content: BrokerContent | null): Users | null =>
  content?.acl.kind === 'read' ? content.acl.users : null;

const workingUsersOf = (users: Users | null): string[] =>
  [...(users ?? [])].flatMap(([name, user]) => (canWork(user) ? name : []));

const lockoutsRecordedAt = (broker: Compared | undefined): readonly Lockout[] => broker?.gaps?.lockouts ?? [];

const isRecordedAt = (broker: Compared | undefined, user: string): boolean =>
  lockoutsRecordedAt(broker).some((lockout) => lockout.user === user);

/** What can be said of a user without another broker to compare with. A wrong password or right counts until it is changed. */
function judgeAlone({ user, cause }: Lockout, now: Users, before: Users | undefined): Lockout[] {
  const found = now.get(user);
  if (found === undefined) return [{ user, cause: 'missing' }];
  if (!found.isEnabled) return [{ user, cause: 'disabled' }];
  if (!canWork(found)) return [{ user, cause: 'fewerRights' }];
  const needsChange = cause === 'otherPassword' || cause === 'fewerRights';
  const isUnchanged = before === undefined || isSameUser(before.get(user), found);
  return needsChange && isUnchanged ? [{ user, cause }] : [];
}

/** One comparison follows another, because a lack counts only if it lasts, and a repair shows as a change. */
export class SetComparison {
  /** By broker id. */
  #users = new Map<number, Users>();
  /** Since when a broker has lacked a topic or a group, by `ID KIND NAME`. */
  #lackedSinceMs = new Map<string, number>();

  /** Returns the gaps of every broker that has answered, by id. A broker without gaps has an empty object. */
  next(set: SetToCompare, readings: Readings, nowMs: number): Map<number, RecordedGaps> {
    const lackedBefore = this.#lackedSinceMs;
    this.#lackedSinceMs = new Map();
    const gaps = new Map<number, RecordedGaps>();
    for (const broker of set.brokers) {
      const reading = readings.get(broker.id);
      if (reading === undefined || reading.kind === 'unanswered') continue;
      const lockouts = this.#lockoutsAt(set, broker, readings)
        .filter(({ user }) => user.length <= LIMITS.textCharacters)
        .toSorted(byText(({ user }) => user))
        .slice(0, LIMITS.lockoutsPerBroker);
      const others =
        broker.id === set.master ? {} : this.#gapsOfSlave(set, broker, readings, { lackedBefore, nowMs });
      gaps.set(broker.id, { ...(lockouts.length > 0 && { lockouts }), ...others });
    }
    this.#users = new Map(
      set.brokers.flatMap(({ id }) => {
        const users = usersIn(contentOf(readings, id)) ?? this.#users.get(id);
        return users === undefined ? [] : [[id, users]];
      }),
    );
    return gaps;
  }

  #lockoutsAt(set: SetToCompare, broker: Compared, readings: Readings): readonly Lockout[] {
    const reading = readings.get(broker.id);
    const master = set.brokers.find(({ id }) => id === set.master && id !== broker.id);
    const ofMaster = contentOf(readings, master?.id ?? null);
    if (reading?.kind === 'lacksAccount' && master !== undefined && usersIn(ofMaster) !== null)
      return presumedLockouts(master, usersIn(ofMaster));
    const own = contentOf(readings, broker.id);
    if (own?.acl.kind === 'off') return [];
    const users = usersIn(own);
    if (own === null || users === null) return lockoutsRecordedAt(broker);

    const kept = lockoutsRecordedAt(broker).flatMap((lockout) => {
      // A broker is a witness for a user unless it is known to have that user wrong itself.
      const witness = [...(master ? [master] : []), ...set.brokers]
        .filter((other) => other !== broker && !isRecordedAt(other, lockout.user))
        .map(({ id }) => contentOf(readings, id))
        .find((content) => usersIn(content) !== null);
      return witness
        ? lockoutsOf(witness.acl, own.acl).filter(({ user }) => user === lockout.user)
        : judgeAlone(lockout, users, this.#users.get(broker.id));
    });
    const served = new Set(workingUsersOf(usersIn(ofMaster)));
    const found = (ofMaster === null ? [] : lockoutsOf(ofMaster.acl, own.acl)).filter(
      ({ user }) => served.has(user) && !isRecordedAt(broker, user) && !isRecordedAt(master, user),
    );
    return [...kept, ...found];
  }

  #gapsOfSlave(set: SetToCompare, broker: Compared, readings: Readings, time: Time): RecordedGaps {
    const reading = readings.get(broker.id);
    const own = contentOf(readings, broker.id);
    const ofMaster = contentOf(readings, set.master);
    const diskPercent = Math.floor(100 * (own?.diskShare ?? 0));
    const disk = diskPercent >= READINESS_LIMITS.diskPercent ? { diskPercent } : {};
    if (ofMaster === null) {
      const { lockouts, diskPercent: former, ...relativeToMaster } = broker.gaps ?? {};
      return { ...relativeToMaster, ...disk };
    }
    // What the master refuses too is no fault of this slave, and the set has an alert for it.
    const refusal =
      reading?.kind === 'refused' ? reading.why : ofMaster.refusal === null ? own?.refusal : null;
    // A slave outside the sync state set may still be copying.
    const copied = broker.isMember ? own : null;
    const topics = this.#lasting(broker, 'topics', lackedTopics(ofMaster, copied), time);
    const groups = this.#lasting(broker, 'groups', lackedGroups(ofMaster, copied), time);
    const hasAcl = reading?.kind === 'lacksAccount' || (own !== null && own.acl.kind !== 'off');
    return {
      ...(hasAcl && ofMaster.acl.kind === 'off' && { hasAclAlone: true }),
      ...(topics !== null && { topics }),
      ...(groups !== null && { groups }),
      ...disk,
      ...(typeof refusal === 'string' && { unread: refusal.slice(0, LIMITS.textCharacters) }),
    };
  }

  #lasting(broker: Compared, kind: 'topics' | 'groups', names: string[], time: Time): LackedNames | null {
    const lasting = names.filter((name) => {
      const key = `${broker.id} ${kind} ${name}`;
      // The previous leader has already waited for a name that is recorded.
      const isRecorded = broker.gaps?.[kind]?.named.includes(name) === true;
      const sinceMs = isRecorded ? Number.NEGATIVE_INFINITY : (time.lackedBefore.get(key) ?? time.nowMs);
      this.#lackedSinceMs.set(key, sinceMs);
      return time.nowMs - sinceMs >= READINESS_LIMITS.copiedWithinMs;
    });
    if (lasting.length === 0) return null;
    const named = lasting.sort().slice(0, LIMITS.lackedNamesPerBroker);
    return { count: lasting.length, named: named.map((name) => name.slice(0, LIMITS.textCharacters)) };
  }
}

type Time = { readonly lackedBefore: ReadonlyMap<string, number>; readonly nowMs: number };

/**
 * The users of a slave that refuses the nodes cannot be listed. All that it should have are recorded, so that they are still
 * checked if an operator creates only the nodes' account, and the master is dead by then.
 */
function presumedLockouts(master: Compared, ofMaster: Users | null): Lockout[] {
  const users = new Set([...workingUsersOf(ofMaster), ...lockoutsRecordedAt(master).map(({ user }) => user)]);
  return [...users].map((user) => ({ user, cause: 'unchecked' }));
}

function lackedTopics({ topics: wanted }: BrokerContent, own: BrokerContent | null): string[] {
  const held = own?.topics ?? null;
  if (wanted === null || held === null) return [];
  return [...wanted].flatMap(([topic, queues]) => ((held.get(topic) ?? -1) < queues ? topic : []));
}

function lackedGroups({ groups: wanted }: BrokerContent, own: BrokerContent | null): string[] {
  const held = own?.groups ?? null;
  return wanted === null || held === null ? [] : [...wanted].filter((group) => !held.has(group));
}
