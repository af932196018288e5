/**
 * Orders the leader's actions on servers. At most one action is in flight for each server, and each has an id and a
 * timeout. If this node cannot reach a server, another node relays the action. Callers issue nothing without a lease.
 *
 * An action's "path" is the node that performs it: this one, or a relay. An action that has timed out may still be
 * delayed in a node or in the network. On the same path, later actions stay in order behind it. When the path to a
 * server changes, the new path gets a higher number, and drivers use that number to shut out actions that arrive late
 * on an older path.
 */

import { type ReplicaRef, replicaKey } from '../detection/evidence.ts';
import type { Elapsed } from '../detection/lateness.ts';
import { assert } from '../primitives/assert.ts';
import { BoundedMap } from '../primitives/bounded-map.ts';
import type { GroupKey, NodeName, Term } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { ControlAction, ControlOutcome, ControlRequest, ControlResult } from '../promotion/control.ts';
import type { ServerAccounts } from '../state/groups/accounts.ts';
import type { BrokerGroupKind } from '../state/state.ts';
import type { CoordinatorEffect } from './effects.ts';

/** After this long without a result an action counts as failed; it may still arrive, and every action is idempotent. */
const CONTROL_TIMEOUT_MS = 3_000;
/**
 * The timeout of slow actions: reading an old master's unreplicated writes, and preparing or releasing a server (dozens
 * of round trips).
 */
const LONG_TIMEOUT_MS = 12_000;

const timeoutMsOf = (action: ControlAction): number =>
  action.kind === 'keepTail' ||
  action.kind === 'release' ||
  action.kind === 'take' ||
  (action.kind === 'inspect' && action.proveWritable === true) ||
  (action.kind === 'revoke' && action.prepare)
    ? LONG_TIMEOUT_MS
    : CONTROL_TIMEOUT_MS;

/** An action that is still in flight after this time probably waits for a silent server, and costs this node nothing. */
const JUST_BEGUN_MS = 250;

export const SERVER_IS_BUSY =
  'another action on this server is under way, or this leader lost its lease; try again';

/** Background actions, which any other action may overtake without waiting for their result. */
const givesWay = (action: ControlAction): boolean =>
  action.kind === 'check' || (action.kind === 'upkeep' && action.task.kind !== 'releaseReader');

/** How many servers have their last path remembered. A server that is forgotten merely gets a new path number. */
const PATHS_KEPT = LIMITS.groups * LIMITS.replicasPerGroup;

type Outstanding = {
  readonly ref: ReplicaRef;
  readonly action: ControlAction;
  readonly issuedMs: number;
  readonly via: NodeName | null;
  /** The group's phase at the time when the action was issued. */
  readonly phaseKey: string;
  /**
   * If set, this callback receives the outcome, instead of the handler of the group's phase. Preflight uses it, for
   * example, as its group is not in the state yet.
   */
  readonly onOutcome: ((outcome: ControlOutcome) => void) | null;
};

export type ControlDone = {
  readonly ref: ReplicaRef;
  readonly action: ControlAction;
  /**
   * The group's phase at the time when the action was issued. A result from an earlier phase proves nothing in a later
   * one.
   */
  readonly phaseKey: string;
  readonly outcome: ControlOutcome;
};

/**
 * The path that was last used to each server in this term. A path's number is the id of the first action sent on it,
 * except for a server's first path, which has the number 0.
 */
function createPaths() {
  const paths = new BoundedMap<string, { readonly via: NodeName | null; readonly number: number }>(
    PATHS_KEPT,
  );
  let unknown = 0;
  return {
    numberOf(server: string, via: NodeName | null, steerId: number): number {
      const last = paths.get(server);
      if (last?.via === via) return last.number;
      const number = last === undefined ? unknown : steerId;
      // A full map evicts a server. The paths used to it are unknown then, so its next one needs a number above them all.
      if (last === undefined && paths.size === PATHS_KEPT) unknown = steerId + 1;
      paths.set(server, { via, number });
      return number;
    },
    viaOf: (server: string): NodeName | null => paths.get(server)?.via ?? null,
    clear(): void {
      paths.clear();
      unknown = 0;
    },
  };
}

type Where = {
  readonly ref: ReplicaRef;
  readonly address: string;
  readonly broker: BrokerGroupKind;
  /** The accounts that the server is to have. Needed if the state cannot supply them, as for a removed group. */
  readonly accounts?: ServerAccounts;
};

export type ControlDispatcher = ReturnType<typeof createControlDispatcher>;

export type ControlDispatcherPorts = {
  readonly takeId: () => number;
  readonly elapsed: Elapsed;
  readonly isWatchOnly: (group: GroupKey) => boolean;
  readonly accountsOf: (ref: ReplicaRef) => ServerAccounts;
};

/** The actions in flight. A server has at most one. */
class InFlight {
  readonly byId = new Map<number, Outstanding>();
  readonly #idByServer = new Map<string, number>();
  /** When each action was issued, oldest first, until `JUST_BEGUN_MS` have passed. */
  readonly #begun = new Map<number, number>();

  idAt(ref: ReplicaRef): number {
    return this.#idByServer.get(replicaKey(ref)) ?? -1;
  }

  add(steerId: number, entry: Outstanding): void {
    this.byId.set(steerId, entry);
    this.#idByServer.set(replicaKey(entry.ref), steerId);
    this.#begun.set(steerId, entry.issuedMs);
  }

  forget(steerId: number, { ref }: Outstanding): void {
    this.byId.delete(steerId);
    this.#idByServer.delete(replicaKey(ref));
    this.#begun.delete(steerId);
  }

  justBegun(nowMs: number): number {
    for (const [steerId, issuedMs] of this.#begun) {
      if (nowMs - issuedMs < JUST_BEGUN_MS) break;
      this.#begun.delete(steerId);
    }
    return this.#begun.size;
  }
}

export function createControlDispatcher({
  takeId,
  elapsed,
  isWatchOnly,
  accountsOf,
}: ControlDispatcherPorts) {
  const inFlight = new InFlight();
  const outstanding = inFlight.byId;
  const paths = createPaths();

  /**
   * Returns whether the server is free for `action`. A background action in flight does not block an urgent one on the
   * same path: the driver keeps their order, and the background action's result is discarded.
   */
  const makeWay = (ref: ReplicaRef, action: ControlAction, via: NodeName | null): boolean => {
    const steerId = inFlight.idAt(ref);
    const entry = outstanding.get(steerId);
    if (entry !== undefined && givesWay(entry.action) && !givesWay(action) && entry.via === via)
      inFlight.forget(steerId, entry);
    return !outstanding.has(steerId);
  };

  return {
    /** Whether an action is in flight for the server. Background actions do not count. */
    isBusy: (ref: ReplicaRef): boolean => {
      const entry = outstanding.get(inFlight.idAt(ref));
      return entry !== undefined && !givesWay(entry.action);
    },

    /** How many of the actions in flight keep this node busy. */
    justBegun: (nowMs: number): number => inFlight.justBegun(nowMs),

    /** The node that the last action on this server went through; null for this one. */
    lastVia: (ref: ReplicaRef): NodeName | null => paths.viaOf(replicaKey(ref)),

    /** Builds the effect for one action. Returns null while another action is in flight for the same server. */
    issue(
      where: Where,
      action: ControlAction,
      at: {
        readonly term: Term;
        readonly nowMs: number;
        readonly via: NodeName | null;
        readonly phaseKey: string;
      },
      onOutcome: Outstanding['onOutcome'] = null,
    ): CoordinatorEffect | null {
      // The servers of a watch-only group may only be inspected, for an operator who is about to take the group over.
      assert(
        action.kind === 'inspect' || !isWatchOnly(where.ref.group),
        `${where.ref.group} is watch-only: ${action.kind} must not be asked of ${where.ref.replica}`,
      );
      if (!makeWay(where.ref, action, at.via)) return null;
      const steerId = takeId();
      const { via, phaseKey } = at;
      inFlight.add(steerId, { ref: where.ref, action, issuedMs: at.nowMs, via, phaseKey, onOutcome });
      const request: ControlRequest = {
        steerId,
        term: at.term,
        path: paths.numberOf(replicaKey(where.ref), via, steerId),
        target: { ...where.ref, address: where.address, accounts: where.accounts ?? accountsOf(where.ref) },
        action,
      };
      return at.via === null
        ? { kind: 'steer', broker: where.broker, request }
        : { kind: 'send', to: at.via, message: { type: 'steer', broker: where.broker, request } };
    },

    /** Matches a result with its action. Returns null if the action is no longer awaited, or has its own callback. */
    take(result: ControlResult): ControlDone | null {
      const entry = outstanding.get(result.steerId);
      if (entry === undefined) return null;
      inFlight.forget(result.steerId, entry);
      if (entry.onOutcome !== null) {
        entry.onOutcome(result.outcome);
        return null;
      }
      return { ref: entry.ref, action: entry.action, phaseKey: entry.phaseKey, outcome: result.outcome };
    },

    /** Fails the actions that have timed out. */
    expire(nowMs: number): ControlDone[] {
      const expired: ControlDone[] = [];
      for (const [steerId, entry] of outstanding) {
        if (elapsed(entry.issuedMs, nowMs) < timeoutMsOf(entry.action)) continue;
        inFlight.forget(steerId, entry);
        const { ref, action, phaseKey } = entry;
        const detail = `no result within ${timeoutMsOf(action)} ms`;
        const outcome: ControlOutcome = { kind: 'failed', reason: 'unreachable', detail };
        if (entry.onOutcome !== null) entry.onOutcome(outcome);
        else expired.push({ ref, action, phaseKey, outcome });
      }
      return expired;
    },

    /** Called when the term ends. Callbacks get a failure, and results that still arrive are ignored. */
    abandonAll(detail: string): void {
      const abandoned = [...outstanding];
      for (const [steerId, entry] of abandoned) inFlight.forget(steerId, entry);
      paths.clear();
      for (const [, { onOutcome }] of abandoned)
        onOutcome?.({ kind: 'failed', reason: 'superseded', detail });
    },
  };
}
