/**
 * Keeps the leader's actions on servers in order: at most one action is out for each server, each has an id and a time limit, and
 * where this node cannot reach a server the action goes through a node that can. Nothing is issued without a lease.
 *
 * An action that went without a result may still be on its way, for as long as a node or a network likes to hold it
 * back. Through the same node it stays in order with further ones; another path to the server gets a greater number, by
 * which drivers silence what comes late on earlier ones.
 */

import { type ReplicaRef, replicaKey } from '../detection/evidence.ts';
import { assert } from '../primitives/assert.ts';
import type { GroupKey, NodeName, Term } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { ControlAction, ControlOutcome, ControlRequest, ControlResult } from '../promotion/control.ts';
import { type ServerAccounts, SHARED_ACCOUNTS } from '../state/groups/accounts.ts';
import type { BrokerKind } from '../state/state.ts';
import type { CoordinatorEffect } from './effects.ts';

/** After this long without a result an action counts as failed; it may still arrive, and every action is idempotent. */
const CONTROL_TIMEOUT_MS = 3_000;
/** An old master's tail may take longer to read. Preparing or releasing a server takes dozens of round trips. */
const LONG_TIMEOUT_MS = 12_000;

const timeoutMsOf = (action: ControlAction): number =>
  action.kind === 'keepTail' ||
  action.kind === 'release' ||
  action.kind === 'take' ||
  (action.kind === 'inspect' && action.proveWritable === true) ||
  (action.kind === 'revoke' && action.prepare)
    ? LONG_TIMEOUT_MS
    : CONTROL_TIMEOUT_MS;

export const SERVER_IS_BUSY =
  'another action on this server is under way, or this leader lost its lease; try again';

/** No other action waits for the result of these. */
const givesWay = (action: ControlAction): boolean =>
  action.kind === 'check' || (action.kind === 'upkeep' && action.task.kind !== 'releaseReader');

/** Servers whose path is remembered; forgetting one only costs it a new number. */
const PATHS_KEPT = LIMITS.groups * LIMITS.replicasPerGroup;

type Outstanding = {
  readonly ref: ReplicaRef;
  readonly action: ControlAction;
  readonly issuedMs: number;
  readonly via: NodeName | null;
  /** Phase of the group that asked for it. */
  readonly phaseKey: string;
  /** Called with the outcome instead of the group's phase handler (preflight of a group that is not declared yet). */
  readonly onOutcome: ((outcome: ControlOutcome) => void) | null;
};

export type ControlDone = {
  readonly ref: ReplicaRef;
  readonly action: ControlAction;
  /** Phase of the group that asked for it: what was done in an earlier one proves nothing in a later one. */
  readonly phaseKey: string;
  readonly outcome: ControlOutcome;
};

/**
 * The path last used to each server in this term, numbered by the first action on it; 0 for the first path that was
 * ever used.
 */
function createPaths() {
  const paths = new Map<string, { readonly via: NodeName | null; readonly number: number }>();
  let unknown = 0;
  return {
    numberOf(server: string, via: NodeName | null, steerId: number): number {
      const last = paths.get(server);
      if (last?.via === via) return last.number;
      const number = last === undefined ? unknown : steerId;
      paths.set(server, { via, number });
      const [oldest] = paths.keys();
      if (paths.size > PATHS_KEPT && oldest !== undefined) {
        paths.delete(oldest);
        // Of a server that is met again nobody knows which paths were used to it.
        unknown = steerId + 1;
      }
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
  readonly broker: BrokerKind;
  /** For a server whose group is no longer in the state. */
  readonly accounts?: ServerAccounts;
};

/** Nodes of 793f217 may pass the request on for as long as the tier has version 1. */
const targetOf = ({ ref, address }: Where, accounts: ServerAccounts | undefined): ControlRequest['target'] =>
  accounts === undefined || accounts.version === SHARED_ACCOUNTS
    ? { ...ref, address }
    : { ...ref, address, accounts };

export type ControlDispatcher = ReturnType<typeof createControlDispatcher>;

export type ControlDispatcherPorts = {
  readonly takeId: () => number;
  readonly isWatchOnly: (group: GroupKey) => boolean;
  readonly accountsOf?: (ref: ReplicaRef) => ServerAccounts;
};

export function createControlDispatcher({ takeId, isWatchOnly, accountsOf }: ControlDispatcherPorts) {
  const outstanding = new Map<number, Outstanding>();
  const busy = new Map<string, number>();
  const paths = createPaths();

  const forget = (steerId: number, entry: Outstanding): void => {
    outstanding.delete(steerId);
    if (busy.get(replicaKey(entry.ref)) === steerId) busy.delete(replicaKey(entry.ref));
  };

  /**
   * A look at a server waits for nobody: whatever else is to be done goes behind it on the same path, where the driver
   * keeps the order, and its result is not awaited any more.
   */
  const makeWay = (ref: ReplicaRef, action: ControlAction, via: NodeName | null): boolean => {
    const steerId = busy.get(replicaKey(ref)) ?? -1;
    const entry = outstanding.get(steerId);
    if (entry !== undefined && givesWay(entry.action) && !givesWay(action) && entry.via === via)
      forget(steerId, entry);
    return !busy.has(replicaKey(ref));
  };

  return {
    /** Whether an action is out for the server; a look at it keeps nobody from anything. */
    isBusy: (ref: ReplicaRef): boolean => {
      const entry = outstanding.get(busy.get(replicaKey(ref)) ?? -1);
      return entry !== undefined && !givesWay(entry.action);
    },

    /** The node that the last action on this server went through; null for this one. */
    lastVia: (ref: ReplicaRef): NodeName | null => paths.viaOf(replicaKey(ref)),

    /** Builds the effect for one action; null while another one is out for the same server. */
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
      // An operator who is about to take the group over may have its servers looked at; nothing else ever leaves.
      assert(
        action.kind === 'inspect' || !isWatchOnly(where.ref.group),
        `${where.ref.group} is watch-only: ${action.kind} must not be asked of ${where.ref.replica}`,
      );
      if (!makeWay(where.ref, action, at.via)) return null;
      const steerId = takeId();
      const { via, phaseKey } = at;
      outstanding.set(steerId, { ref: where.ref, action, issuedMs: at.nowMs, via, phaseKey, onOutcome });
      busy.set(replicaKey(where.ref), steerId);
      const request: ControlRequest = {
        steerId,
        term: at.term,
        path: paths.numberOf(replicaKey(where.ref), via, steerId),
        target: targetOf(where, where.accounts ?? accountsOf?.(where.ref)),
        action,
      };
      return at.via === null
        ? { kind: 'steer', broker: where.broker, request }
        : { kind: 'send', to: at.via, message: { type: 'steer', broker: where.broker, request } };
    },

    /** The action that a result belongs to; null when it is not awaited any more. */
    take(result: ControlResult): ControlDone | null {
      const entry = outstanding.get(result.steerId);
      if (entry === undefined) return null;
      forget(result.steerId, entry);
      if (entry.onOutcome !== null) {
        entry.onOutcome(result.outcome);
        return null;
      }
      return { ref: entry.ref, action: entry.action, phaseKey: entry.phaseKey, outcome: result.outcome };
    },

    /** Actions that have been out for too long, as failures. */
    expire(nowMs: number): ControlDone[] {
      const expired: ControlDone[] = [];
      for (const [steerId, entry] of outstanding) {
        if (nowMs - entry.issuedMs < timeoutMsOf(entry.action)) continue;
        forget(steerId, entry);
        const { ref, action, phaseKey } = entry;
        const detail = `no result within ${timeoutMsOf(action)} ms`;
        const outcome: ControlOutcome = { kind: 'failed', reason: 'unreachable', detail };
        if (entry.onOutcome !== null) entry.onOutcome(outcome);
        else expired.push({ ref, action, phaseKey, outcome });
      }
      return expired;
    },

    /** The term is over: results that still arrive belong to nobody; whoever waits for one is told. */
    abandonAll(detail: string): void {
      const abandoned = [...outstanding.values()];
      outstanding.clear();
      busy.clear();
      paths.clear();
      for (const { onOutcome } of abandoned) onOutcome?.({ kind: 'failed', reason: 'superseded', detail });
    },
  };
}
