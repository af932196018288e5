/**
 * Releases the Redis servers of a removed group: restores the configuration that they had before pollux managed them.
 * First the master reports which replication logins it will accept. The slaves get those while their links are still
 * up. The master is released last, so the slaves reconnect at once.
 *
 * A release sends the operator's passwords, and an address may later belong to somebody else. So servers are tried only
 * for a short time after the operator's request. An alert names each server that remains.
 */
import { aboutServer } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import { commandFor } from '../../primitives/command-line.ts';
import type { GroupKey, NodeName, ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { ControlAction, ControlOutcome } from '../../promotion/control.ts';
import type { Command } from '../../state/command.ts';
import { accountsOf } from '../../state/groups/accounts.ts';
import { addressesOf } from '../../state/groups/declare.ts';
import { recordFor, releaseOrder } from '../../state/groups/release-plan.ts';
import { asFoundOf, notGivenBack } from '../../state/groups/releases.ts';
import { masterOf } from '../../state/queries.ts';
import type { BrokerGroup, GroupRelease, MetadataState, Replica } from '../../state/state.ts';

/** Servers are tried for this long after the operator's request. A finished release stays visible for the same time. */
const REQUEST_MS = 120_000;
/** The pause between two attempts on one server, and between two proposals of one result. */
const RETRY_MS = 2_000;
/** The interval between two passes over all releases. */
const PASS_INTERVAL_MS = 100;

type Failure = Extract<ControlOutcome, { kind: 'failed' }>;

/** One action on one server, until its result is committed. */
type Task = { tries: number; dueMs: number; failure: Failure | null; result: Command | null };

/** This leader's progress with a release, since the operator last requested it. */
type Run = {
  readonly requestedWallMs: number;
  readonly logins: Task;
  readonly servers: Map<ReplicaId, Task>;
  readonly end: Task;
};

type Work = {
  readonly server: Replica;
  readonly action: ControlAction;
  readonly resultOf: (outcome: Extract<ControlOutcome, { kind: 'done' }>) => Command;
};

const newTask = (): Task => ({ tries: 0, dueMs: Number.NEGATIVE_INFINITY, failure: null, result: null });

/**
 * Whether the group's name or the server's address is in use again. The name counts too, because the new group may
 * spell the address differently.
 */
export function isDeclaredAgain({ groups }: MetadataState, key: GroupKey, server: Replica): boolean {
  if (groups.has(key)) return true;
  const addresses = addressesOf(server.endpoints);
  const isIt = ({ endpoints }: Replica): boolean =>
    addressesOf(endpoints).some((address) => addresses.includes(address));
  return [...groups.values()].some(({ replicas }) => replicas.some(isIt));
}

/**
 * Whether a failure waits for the operator. A server's refusal is not retried, because each try could disconnect
 * clients. The exception is `loading`, which ends by itself.
 */
const needsOperator = (failure: Failure | null): boolean =>
  failure?.reason === 'refused' && !failure.detail.startsWith('loading');

const alertText = (group: BrokerGroup, { id, endpoints }: Replica, failure: Failure | null): string =>
  `${id} (${endpoints.client}) is not given back, and still boots fenced${failure === null ? '' : `: ${failure.detail}`}. ` +
  `Once the server is ready, run: ${commandFor(group, 'group release')}. If it is gone for good, add --forget`;

export class RedisReleases {
  readonly #context: Context;
  /** The progress of each release in the state, by group. */
  readonly #runs = new Map<GroupKey, Run>();
  #passedMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context) {
    this.#context = context;
  }

  clear(): void {
    this.#runs.clear();
  }

  tick(now: Instant): void {
    if (now.monotonicMs - this.#passedMs < PASS_INTERVAL_MS) return;
    this.#passedMs = now.monotonicMs;
    for (const key of this.#context.state().releases.keys()) this.#proceed(key, now);
  }

  applied(command: Command, now: Instant): void {
    if (command.type === 'release.forget') this.#dropRun(command.key);
    if (command.type === 'release.noteServer')
      this.#context.alerts.clear('notReleased', aboutServer(command.key, command.replica));
    if (
      command.type === 'group.remove' ||
      command.type === 'release.noteLogins' ||
      command.type === 'release.noteServer'
    )
      this.#proceed(command.key, now);
  }

  #dropRun(key: GroupKey): void {
    for (const id of this.#runs.get(key)?.servers.keys() ?? [])
      this.#context.alerts.clear('notReleased', aboutServer(key, id));
    this.#runs.delete(key);
  }

  #runOf({ group, requestedWallMs }: GroupRelease): Run {
    const known = this.#runs.get(group.key);
    if (known?.requestedWallMs === requestedWallMs) return known;
    this.#dropRun(group.key);
    const run = { requestedWallMs, logins: newTask(), servers: new Map(), end: newTask() };
    this.#runs.set(group.key, run);
    return run;
  }

  #proceed(key: GroupKey, now: Instant): void {
    const context = this.#context;
    const release = context.state().releases.get(key);
    if (release === undefined || !context.leads(now)) return;
    const { group } = release;
    const run = this.#runOf(release);
    const left = notGivenBack(release);
    const isRequested = now.wallMs < release.requestedWallMs + REQUEST_MS;
    if (left.length === 0) {
      if (!isRequested) this.#propose(run.end, { type: 'release.forget', key }, now);
      return;
    }
    if (isRequested && this.#awaitsLogins(release, run.logins, now)) return;
    const awaitsSlaves = left.some(({ id }) => id !== group.master && !run.servers.get(id)?.failure);
    for (const server of left) {
      const task = run.servers.get(server.id) ?? newTask();
      run.servers.set(server.id, task);
      if (task.failure !== null || !isRequested)
        context.alerts.raise(
          'notReleased',
          aboutServer(key, server.id),
          alertText(group, server, task.failure),
          now,
        );
      if (isRequested && server.id === group.master && awaitsSlaves) continue;
      this.#giveBack(release, server, task, isRequested, now);
    }
  }

  /**
   * Asks the master which replication logins it will accept, and returns true while the release waits for that. If the
   * master does not answer, the slaves get the logins that they had before pollux managed them.
   */
  #awaitsLogins(release: GroupRelease, task: Task, now: Instant): boolean {
    const { group, logins, givenBack } = release;
    const { key, replicas } = group;
    const server = masterOf(group);
    if (server === null || logins !== null || givenBack.length > 0 || task.failure !== null) return false;
    if (replicas.length === 1 || isDeclaredAgain(this.#context.state(), key, server)) return false;
    const formerLogins = replicas.map(({ id }) => asFoundOf(group, id)?.login ?? null);
    const work: Work = {
      server,
      action: { kind: 'chooseLogins', asFound: recordFor(group, server.id), formerLogins },
      resultOf: (outcome) => ({ type: 'release.noteLogins', key, logins: outcome.logins ?? [] }),
    };
    if (task.result === null) this.#control(group, task, work, now);
    else this.#propose(task, task.result, now);
    return true;
  }

  #giveBack(release: GroupRelease, server: Replica, task: Task, isRequested: boolean, now: Instant): void {
    if (now.monotonicMs < task.dueMs) return;
    const { group } = release;
    const resultOf = ({ notes = [] }: { readonly notes?: readonly string[] | undefined }): Command => {
      const fields = { group: group.key, replica: server.id, notes };
      this.#context.log(notes.length === 0 ? 'info' : 'warn', 'release.serverDone', fields);
      return { type: 'release.noteServer', key: group.key, replica: server.id, notes };
    };
    if (task.result === null && isDeclaredAgain(this.#context.state(), group.key, server))
      task.result = resultOf({ notes: ['It was not given back: it or its group was declared again.'] });
    if (task.result !== null) this.#propose(task, task.result, now);
    else if (!isRequested || needsOperator(task.failure)) task.dueMs = now.monotonicMs + RETRY_MS;
    else {
      const action = { kind: 'release', order: releaseOrder(release, server.id) } as const;
      this.#control(group, task, { server, action, resultOf }, now);
    }
  }

  #propose(task: Task, command: Command, now: Instant): void {
    if (now.monotonicMs < task.dueMs) return;
    task.dueMs = now.monotonicMs + RETRY_MS;
    this.#context.emit({ kind: 'propose', command, requester: null });
  }

  /**
   * The nodes through which an action is tried in turn, where null is this node. Nobody probes the servers of a removed
   * group, so it is unknown which node reaches them.
   */
  #paths(now: Instant): readonly (NodeName | null)[] {
    const { self, voters } = this.#context.options;
    const others = voters.map(({ node }) => node).filter((node) => node !== self);
    return [null, ...others.filter((node) => this.#context.hears(node, now))];
  }

  #control(group: BrokerGroup, task: Task, { server, action, resultOf }: Work, now: Instant): void {
    const context = this.#context;
    const paths = this.#paths(now);
    const where = {
      ref: { group: group.key, replica: server.id },
      address: server.endpoints.client,
      broker: group.kind,
      accounts: accountsOf(context.state(), group, server.id),
    };
    const via = paths[task.tries % paths.length] ?? null;
    const at = { term: context.leadership.term, nowMs: now.monotonicMs, via, phaseKey: 'removed' };
    const effect = context.dispatcher.issue(where, action, at, (outcome) => {
      task.tries += 1;
      if (outcome.kind === 'done') {
        task.result = resultOf(outcome);
        this.#propose(task, task.result, now);
      } else if (outcome.kind === 'failed' && (outcome.reason === 'refused' || task.tries >= paths.length)) {
        task.failure = outcome;
        task.dueMs = now.monotonicMs + RETRY_MS;
      }
    });
    if (effect !== null) context.emit(effect);
  }
}
