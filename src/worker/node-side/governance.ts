/**
 * The node's side of the governance worker. It runs on the consensus thread, so it only selects parts of the
 * state and forwards bytes.
 */

import type { Worker } from 'node:worker_threads';
import type { StreamsTask } from '../../brokers/host.ts';
import { type Catalog, catalogOf } from '../../brokers/streams/catalog.ts';
import { isNamed } from '../../core/alerts/board.ts';
import type { AlertName } from '../../core/alerts/catalogue.ts';
import type { BrokerAnswer } from '../../core/leader/rocketmq-port.ts';
import { SAMPLED_ALERTS } from '../../core/leader/session-requests.ts';
import type { ClockPort } from '../../core/node/ports.ts';
import { type GroupKey, groupName, type NodeName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Steps } from '../../core/primitives/steps.ts';
import type { Application } from '../../core/state/applications/application.ts';
import { idcOfSet, setsMeantBy } from '../../core/state/rocketmq/broker-set-queries.ts';
import { CONSUMERS_LEVEL, GOVERNANCE_LEVEL } from '../../core/state/state-parts.ts';
import type { BacklogPage, BacklogQuery } from '../../core/topics/backlogs.ts';
import type { ClientQuery, SampledClients } from '../../core/topics/clients.ts';
import { GOVERNANCE_LIMITS } from '../../core/topics/limits.ts';
import { nodesFor, queueChangeTaskOf, setTaskOf } from '../../core/topics/tasks.ts';
import type { GovernancePort, ViewAnswer, ViewQuery, Views } from '../governance-port.ts';
import type { AlertContext, NodeCalls, QueueChangeOrder, WatchedSet } from '../ports.ts';
import { externalCalls } from './external.ts';
import { inspectionCalls } from './inspection.ts';
import { messageCalls } from './messages.ts';
import { notificationCalls } from './notifications.ts';
import { backlogOrderOf, declarationsFor, type NodesFor, placesOf } from './orders.ts';
import type { NodeSide } from './ports.ts';
import { reportCalls } from './report.ts';
import { samplingCalls } from './sampling.ts';
import { type RemoteWorker, WorkerThread } from './worker-thread.ts';
import { writeStopCalls } from './write-stops.ts';

/** How often a leader checks whether its worker has to be started. */
const WATCH_EVERY_MS = 1_000;

/** The requests that change something at a broker. */
const CHANGING_VIEWS: ReadonlySet<keyof Views> = new Set([
  'messageResend',
  'deadLetterSettle',
  'consumerGroupForget',
  'consumerGroupReposition',
] as const);

export type GovernancePorts = {
  readonly nodeApi: NodeSide['nodeApi'];
  readonly clock: ClockPort;
  readonly spawn: () => Worker;
  readonly isConnected: (node: NodeName) => boolean;
  readonly send: NodeCalls['send'];
  readonly log: NodeCalls['log'];
  /** Runs a long scan of the state with pauses for the node's loop. */
  readonly inSlices: <Value>(steps: Steps<Value>) => Promise<Value>;
};

export class Governance implements GovernancePort {
  readonly #ports: GovernancePorts;
  readonly #catalog: Catalog;
  readonly #worker: WorkerThread;
  readonly #watch: NodeJS.Timeout;
  #readers = 0;
  #applications: { readonly revision: number; readonly all: readonly Application[] } = {
    revision: 0,
    all: [],
  };

  constructor(ports: GovernancePorts) {
    const { nodeApi, clock, spawn, send, log, inSlices } = ports;
    this.#ports = ports;
    this.#catalog = catalogOf(() => nodeApi.state());
    const side: NodeSide = {
      nodeApi,
      clock,
      inSlices,
      catalog: this.#catalog,
      nodesFor: this.#nodesFor,
      current: (level) => this.#current(level),
    };
    this.#worker = new WorkerThread(spawn, {
      ...{
        ...samplingCalls(side),
        ...notificationCalls(side),
        ...inspectionCalls(side),
        ...reportCalls(side),
        ...messageCalls(side),
        ...writeStopCalls(side),
        ...externalCalls(side),
      },
      serviceHosts: (application) =>
        [...nodeApi.state().serviceHosts.values()].filter(
          (host) => (application ?? host.application) === host.application,
        ),
      standing: (known) => this.#standing(known),
      raisedIds: (names) => this.#raisedIds(names),
      watchedSets: () => (this.#leads() ? this.#watchedSets() : null),
      setTask: async (set, mustBeCurrent) => {
        const current = mustBeCurrent ? await this.#current(GOVERNANCE_LEVEL) : accepted(null);
        return current.ok ? inSlices(setTaskOf(nodeApi.state(), set, clock.now().wallMs)) : current;
      },
      queueChanges: () =>
        this.#leads()
          ? [...nodeApi.state().rocketmqQueueChanges.keys()].map((topic) => this.#queueChangeOrder(topic))
          : [],
      queueChangeTask: async (topic) => {
        const current = await this.#current(GOVERNANCE_LEVEL);
        return current.ok ? queueChangeTaskOf(nodeApi.state(), topic) : current;
      },
      streamsTask: async (group, topics, withOwners) => {
        const current = await this.#current(CONSUMERS_LEVEL);
        return current.ok ? accepted(this.#streamsTask(group, topics, withOwners)) : current;
      },
      alertContext: () => this.#alertContext(),
      setAlerts: async (names, alerts, about) =>
        void (await nodeApi.submit({ type: 'sampledAlerts', names, alerts, about })),
      propose: (command) => nodeApi.submit({ type: 'propose', command, untilApplied: true }),
      send: (to, bytes) => (this.#shares() ? send(to, bytes) : undefined),
      log,
    });
    // A tier that only watches caches has no periodic jobs, so its worker starts only when a request needs it.
    const watch = (): void => {
      const { namedSets, topics, applications, externalClusters } = nodeApi.state();
      if (this.#leads() && namedSets.size + topics.size + applications.size + externalClusters.size > 0)
        this.#worker.started();
    };
    this.#watch = setInterval(watch, WATCH_EVERY_MS).unref();
  }

  view<Name extends keyof Views>(name: Name, query: ViewQuery<Name>): Promise<Result<ViewAnswer<Name>>> {
    const answer = this.#forReader((worker) => worker.view(name, query), {
      changes: CHANGING_VIEWS.has(name),
    });
    // The calls between the threads cannot be generic, so the answer's type is restored here.
    return answer as Promise<Result<ViewAnswer<Name>>>;
  }

  backlogs(query: BacklogQuery): Promise<Result<BacklogPage>> {
    const { nodeApi } = this.#ports;
    return this.#forReader((worker) =>
      worker.backlogs(
        backlogOrderOf(nodeApi.state(), this.#catalog, query, this.#nodesFor, nodeApi.alerts()),
      ),
    );
  }

  async clients(query: ClientQuery): Promise<Result<SampledClients>> {
    const state = this.#ports.nodeApi.state();
    const sets = setsMeantBy(state, query.cluster);
    if (sets.length === 0) return accepted({ clients: [], leftOff: 0, undeclared: [], problems: [] });
    return this.#forReader((worker) =>
      worker.clients(query, placesOf(state, sets, this.#nodesFor), declarationsFor(state, sets)),
    );
  }

  async reconcile(names: readonly string[]): Promise<Result<null>> {
    const state = this.#ports.nodeApi.state();
    const gone = names.find((name) => !state.namedSets.has(groupName(name)));
    const sets = placesOf(
      state,
      names.flatMap((name) => state.namedSets.get(groupName(name)) ?? []),
      this.#nodesFor,
    );
    const done =
      sets.length === 0 ? accepted(null) : await this.#worker.call((worker) => worker.reconcile(sets));
    return gone === undefined || !done.ok
      ? done
      : refused('notActive', `No broker of ${gone} is registered.`);
  }

  queueChangeObstacles(topic: string): Promise<Result<readonly string[]>> {
    return this.#forReader((worker) => worker.queueChangeObstacles(this.#queueChangeOrder(topic)));
  }

  async awaitCopy(slaveAddress: string, masterAddress: string): Promise<BrokerAnswer> {
    const cluster = this.#ports.nodeApi.state().registrations.get(masterAddress)?.cluster ?? null;
    const answer = await this.#worker.call(async (worker) =>
      accepted(await worker.awaitCopy({ cluster, slaveAddress, masterAddress })),
    );
    return answer.ok ? answer.value : { kind: 'silent', waitedMs: 0 };
  }

  /** Takes a message from the worker of another node. */
  received(from: NodeName, bytes: Uint8Array): void {
    // The bytes are a view of a larger buffer, all of which would be copied to the worker.
    void this.#worker.started()?.receive(from, Uint8Array.from(bytes));
  }

  async close(): Promise<void> {
    clearInterval(this.#watch);
    await this.#worker.close();
  }

  #standing(known: number | null): ReturnType<NodeCalls['standing']> {
    const all = [...this.#ports.nodeApi.state().applications.values()];
    const before = this.#applications;
    // The state replaces a value when it changes, so a comparison of references is enough.
    if (all.length !== before.all.length || all.some((one, index) => one !== before.all[index]))
      this.#applications = { revision: before.revision + 1, all };
    const { revision } = this.#applications;
    return { isLeader: this.#leads(), revision, applications: revision === known ? null : all };
  }

  #raisedIds(names: readonly AlertName[]): ReadonlySet<string> {
    return new Set(
      this.#ports.nodeApi.alerts().flatMap((alert) => (isNamed(alert, ...names) ? alert.id : [])),
    );
  }

  #leads(): boolean {
    return this.#ports.nodeApi.status().role === 'leader';
  }

  /**
   * Whether workers may send messages to other nodes. A node of an older release would close the peer connection on
   * receiving one.
   */
  #shares(): boolean {
    return this.#ports.nodeApi.state().featureLevel >= GOVERNANCE_LEVEL;
  }

  readonly #nodesFor: NodesFor = (idc) => {
    const { nodeApi, isConnected } = this.#ports;
    const { node: self } = nodeApi.status();
    return nodesFor(nodeApi.state(), idc).filter(
      (node) => node === self || (this.#shares() && isConnected(node)),
    );
  };

  async #forReader<Value>(
    ask: (worker: RemoteWorker) => Promise<Result<Value>>,
    options = { changes: false },
  ): Promise<Result<Value>> {
    if (this.#readers >= GOVERNANCE_LIMITS.readersAtOnce)
      return refused(
        'overloaded',
        `${this.#readers} requests wait for samples at this node. Try again shortly.`,
      );
    this.#readers += 1;
    const answer = await this.#worker.call(ask, options);
    this.#readers -= 1;
    return answer;
  }

  /**
   * Passes a Raft read barrier and checks the feature level. The barrier keeps a lagging node from acting on a former
   * master or on outdated declarations.
   */
  async #current(level: number): Promise<Result<unknown>> {
    const { nodeApi } = this.#ports;
    const current = await nodeApi.submit({ type: 'readBarrier' });
    return current.ok && nodeApi.state().featureLevel < level
      ? refused('upgradeUnfinished', 'This is available only after `pollux tier upgrade finish`.')
      : current;
  }

  #queueChangeOrder(topic: string): QueueChangeOrder {
    const state = this.#ports.nodeApi.state();
    const [first] = state.rocketmqQueueChanges.get(topic)?.from ?? [];
    return {
      job: { kind: 'queueChange', topic },
      nodes: this.#nodesFor(first ? idcOfSet(state, first.group) : null),
    };
  }

  #watchedSets(): WatchedSet[] {
    const state = this.#ports.nodeApi.state();
    const mastered = [...state.namedSets.values()].filter(({ addresses }) => addresses.has(0));
    return placesOf(state, mastered, this.#nodesFor).map((place) => {
      const set = state.namedSets.get(place.set);
      const master = `${set?.addresses.get(0)} ${state.brokerSets.get(place.set)?.masterEpoch}`;
      return { ...place, master, topics: `${set?.topics} ${set?.rewrites?.count}` };
    });
  }

  #streamsTask(key: GroupKey, names: readonly string[], withOwners: boolean): StreamsTask {
    const { tierId, featureLevel, groups, consumerGroups } = this.#ports.nodeApi.state();
    const group = groups.get(key);
    const wanted = new Set(names);
    const declared = withOwners
      ? [...consumerGroups.values()].filter(({ cluster }) => cluster === group?.cluster)
      : [];
    return {
      state: {
        tierId,
        featureLevel,
        groups: new Map(group === undefined || group.watchOnly ? [] : [[key, group]]),
      },
      topics: (this.#catalog.topicsByGroup().get(key) ?? [])
        .filter(({ name }) => wanted.has(name))
        .map((topic) => ({ topic, declaredGroups: this.#catalog.declaredFor(topic) })),
      owners: new Map(declared.map(({ name, owner }) => [name, owner])),
    };
  }

  #alertContext(): AlertContext {
    const { nodeApi } = this.#ports;
    const state = nodeApi.state();
    const sets = [...state.namedSets.values()];
    const declarations = declarationsFor(state, sets);
    const clusters = new Set(declarations.map(({ cluster }) => cluster));
    return {
      declarations,
      raisedIds: this.#raisedIds(SAMPLED_ALERTS),
      declaredSets: new Set([
        ...sets.flatMap(({ cluster, name }) => (clusters.has(cluster) ? name : [])),
        ...[...state.declaredTopics.values()].flatMap(({ queues }) => queues.map(({ set }) => set)),
        ...[...state.topicRemovals.values()].flat(),
      ]),
    };
  }
}
