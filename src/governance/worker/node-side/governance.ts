/**
 * The node's side of the governance worker. It runs on the consensus thread, so it only selects parts of the
 * state and forwards bytes.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Worker } from 'node:worker_threads';
import { isNamed } from '../../../core/alerts/board.ts';
import type { AlertName } from '../../../core/alerts/catalogue.ts';
import { idcLossesIn } from '../../../core/alerts/idc-losses.ts';
import type { MoveAsk, RocketmqProbeAnswer } from '../../../core/leader/rocketmq-port.ts';
import { SAMPLED_ALERTS } from '../../../core/leader/session-requests.ts';
import type { NodeFinding } from '../../../core/node/node-health.ts';
import type { ClockPort } from '../../../core/node/ports.ts';
import { durationText } from '../../../core/primitives/figure-text.ts';
import { type GroupKey, groupName, type NodeName } from '../../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { Steps } from '../../../core/primitives/steps.ts';
import type { Application } from '../../../core/state/applications/application.ts';
import { isManagedRedis } from '../../../core/state/queries.ts';
import { setsMeantBy } from '../../../core/state/rocketmq/broker-set-queries.ts';
import { AWAITS_RAISE, isBelowBaseLevel } from '../../../core/state/tier/upgrade.ts';
import type { QueueChangeView } from '../../../core/state/topic-view.ts';
import { REMINDERS, remindersOf } from '../../applications/reminders.ts';
import type { StreamsTask } from '../../brokers/host.ts';
import { type Catalog, catalogOf } from '../../brokers/streams/catalog.ts';
import type { BacklogPage, BacklogQuery } from '../../topics/backlogs.ts';
import { setTraitsOf } from '../../topics/broker-settings.ts';
import type { ClientQuery, SampledClients } from '../../topics/clients.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import { brokersOf, nodesFor, queueChangeTaskOf, recordedBrokersOf, setTaskOf } from '../../topics/tasks.ts';
import type { GovernancePort, ServerCertificates, ViewAnswer, ViewQuery, Views } from '../governance-port.ts';
import type { AlertContext, NodeCalls, WatchedSet } from '../ports.ts';
import { inspectionCalls } from './inspection.ts';
import { messageCalls } from './messages.ts';
import { MirrorSource } from './mirror-source.ts';
import { MoveProbeReporter } from './move-probes.ts';
import { notificationCalls, type OperatorAlerts, StandbySide } from './notifications.ts';
import { backlogOrderOf, controlledBrokersOf, declarationsFor, placesOf, setsToCompareOf } from './orders.ts';
import type { NodeSide } from './ports.ts';
import { provisioningCalls } from './provisioning.ts';
import { reportCalls } from './report.ts';
import type { NodesFor } from './sampling.ts';
import { samplingCalls } from './sampling.ts';
import { type RemoteWorker, WorkerThread } from './worker-thread.ts';
import { writeStopCalls } from './write-stops.ts';

/** How often a leader checks whether its worker has to be started. */
const WATCH_EVERY_MS = 1_000;
/**
 * How long a new leader of a tier without topics waits before it starts the worker. A tier without topics needs the
 * worker only to look for undeclared Streams and at certificates. That can wait until a failover that came with this
 * leader's election is over.
 */
const CACHES_ONLY_AFTER_MS = 30_000;
/** A worker that should run, and has not ticked for this long, raises an alert. */
const STOPPED_AFTER_MS = 30_000;

/** A worker that is starting or stuck must not make `pollux doctor` time out. */
const CERTIFICATES_WAIT_MS = 3_000;
/** The requests that have an effect outside the node. */
const CHANGING_VIEWS: ReadonlySet<keyof Views> = new Set([
  'messageSend',
  'messageResend',
  'messageReplay',
  'messageCancel',
  'deadLetterSettle',
  'consumerGroupForget',
  'consumerGroupReposition',
  'applyWriteStop',
  'webhookTest',
] as const);

export type GovernancePorts = OperatorAlerts & {
  readonly nodeApi: NodeSide['nodeApi'];
  readonly clock: ClockPort;
  /** Whether the node's configuration has TLS for Redis servers. */
  readonly hasRedisTls?: boolean;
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
  readonly #standby: StandbySide;
  readonly #moveProbes: MoveProbeReporter;
  readonly #watch: NodeJS.Timeout;
  #readers = 0;
  #ledMs = 0;
  /**
   * The time since the worker's last tick. It is counted in runs of the watch timer instead of by the clock, so that a
   * stall of this thread is not blamed on the worker.
   */
  #silentMs = 0;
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
      current: () => this.#current(),
    };
    const mirror = new MirrorSource(nodeApi, clock);
    this.#standby = new StandbySide(side, ports);
    this.#worker = new WorkerThread(spawn, {
      ...samplingCalls(side),
      ...notificationCalls(side, ports, this.#standby),
      ...inspectionCalls(side),
      ...reportCalls(side),
      ...messageCalls(side),
      ...writeStopCalls(side),
      ...provisioningCalls(side),
      ...this.#brokerCalls(),
      serviceHosts: (application) =>
        [...nodeApi.state().serviceHosts.values()].filter(
          (host) => (application ?? host.application) === host.application,
        ),
      standing: (known) => this.#standing(known),
      raisedIds: (names) => this.#raisedIds(names),
      watchedSets: () => this.#watchedSets(),
      controlledBroker: (at) =>
        controlledBrokersOf(nodeApi.state(), ({ address }) => address === at)[0] ?? null,
      brokersWithSuspendedChecks: () =>
        controlledBrokersOf(nodeApi.state(), (broker) => broker.checksSuspendedUntilWallMs !== undefined),
      setsToCompare: () => setsToCompareOf(nodeApi.state()),
      registeredBrokers: () =>
        [...nodeApi.state().registrations.values()].map(({ cluster, name, address }) => ({
          cluster,
          name,
          address,
        })),
      mirror: (known) => mirror.next(known),
      report: (request) => nodeApi.submit(request),
      ticked: () => {
        this.#silentMs = 0;
      },
      alertContext: () => this.#alertContext(),
      setAlerts: async (names, alerts, about) =>
        void (await nodeApi.submit({ type: 'sampledAlerts', names, alerts, about })),
      propose: (command) => nodeApi.submit({ type: 'propose', command, untilApplied: true }),
      send,
      log,
    });
    this.#moveProbes = new MoveProbeReporter(side, this.#worker);
    this.#watch = setInterval(() => this.#watchWorker(), WATCH_EVERY_MS).unref();
  }

  view<Name extends keyof Views>(name: Name, query: ViewQuery<Name>): Promise<Result<ViewAnswer<Name>>> {
    const answer = this.#forReader((worker) => worker.view(name, query), {
      changes: CHANGING_VIEWS.has(name),
    });
    // The calls between the threads cannot be generic, so the answer's type is restored here.
    return answer as Promise<Result<ViewAnswer<Name>>>;
  }

  async serverCertificates(): Promise<ServerCertificates | null> {
    const { registrations, externalClusters } = this.#ports.nodeApi.state();
    // Do not start the worker for a tier that has no certificate to read.
    if (registrations.size + externalClusters.size === 0 && !this.#hasTlsGroups())
      return { problems: [], unread: 0, examples: [] };
    const answer = await Promise.race([
      this.view('serverCertificates', null),
      sleep(CERTIFICATES_WAIT_MS, null, { ref: false }),
    ]);
    return answer?.ok ? answer.value : null;
  }

  #hasTlsGroups(): boolean {
    const { nodeApi, hasRedisTls } = this.#ports;
    return [...nodeApi.state().groups.values()].some(
      ({ kind, access }) => kind === 'redis' && Boolean(access?.tls ?? hasRedisTls),
    );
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

  async reconcile(names: readonly string[], subjects?: readonly string[]): Promise<Result<null>> {
    const state = this.#ports.nodeApi.state();
    const gone = names.find((name) => !state.namedSets.has(groupName(name)));
    const sets = placesOf(
      state,
      names.flatMap((name) => state.namedSets.get(groupName(name)) ?? []),
      this.#nodesFor,
    );
    const done =
      sets.length === 0
        ? accepted(null)
        : await this.#worker.call((worker) => worker.reconcile(sets, subjects));
    return gone === undefined || !done.ok
      ? done
      : refused('notActive', `No broker of ${gone} is registered.`);
  }

  queueChangeObstacles({
    key,
    sinceIndex,
  }: Pick<QueueChangeView, 'key' | 'sinceIndex'>): Promise<Result<readonly string[]>> {
    const { leader } = this.#ports.nodeApi.status();
    const leaders = this.#nodesFor(null).filter((node) => node === leader);
    return this.#forReader((worker) => worker.queueChangeObstacles({ key, sinceIndex }, leaders));
  }

  /** The alert about a worker that has stopped, for the node's own board. */
  findings(): NodeFinding[] {
    const { node } = this.#ports.nodeApi.status();
    const lost = this.#leads()
      ? 'This node is the leader, so no backlog is watched, no Stream is trimmed, and no delayed message is delivered. Stop the node, so that another node takes over.'
      : 'The figures that this node shows about topics are outdated. Restart the node.';
    const message = `The governance worker of ${node} has not run for ${durationText(this.#silentMs)}. ${lost}`;
    return this.#silentMs < STOPPED_AFTER_MS ? [] : [{ node, name: 'workerStopped', message }];
  }

  async runMoveStep(address: string, ask: MoveAsk): Promise<RocketmqProbeAnswer> {
    const masterAddress = ask.kind === 'awaitCopy' ? ask.masterAddress : address;
    const cluster = this.#ports.nodeApi.state().registrations.get(masterAddress)?.cluster ?? null;
    const answer = await this.#worker.call(async (worker) =>
      accepted(await worker.runMoveStep(cluster, address, ask)),
    );
    return answer.ok ? answer.value : { kind: 'silent', waitedMs: 0 };
  }

  /** Takes a message from the worker of another node. */
  received(from: NodeName, bytes: Uint8Array): void {
    if (this.#isBelowBaseLevel()) return;
    // Copy the bytes first. They are a view of a larger buffer, which would otherwise be sent to the worker as a whole.
    void this.#worker.started()?.receive(from, Uint8Array.from(bytes));
  }

  /** Called at an orderly stop, while the node still hears its peers. */
  async beforeStop(): Promise<void> {
    const alerts = await this.#standby.beforeStop();
    if (alerts.length > 0)
      this.#ports.log(
        'warn',
        { event: 'webhook.leftOpen', alerts: alerts.join(', ') },
        "This node stops before the operators' receiver has accepted the calls that resolve these pages. Start the node again with its data directory, or close the incidents by hand.",
      );
  }

  async close(): Promise<void> {
    clearInterval(this.#watch);
    this.#moveProbes.close();
    await this.#worker.close();
  }

  /**
   * Starts the leader's worker if it has work to do. A follower's worker starts only when a request or a shared result
   * needs it, or if the operators have a webhook.
   */
  #watchWorker(): void {
    if (this.#isBelowBaseLevel()) return;
    const state = this.#ports.nodeApi.state();
    const { namedSets, topics, applications, externalClusters, groups, serviceHosts } = state;
    this.#ledMs = this.#leads() ? this.#ledMs + WATCH_EVERY_MS : 0;
    const hasTopics = namedSets.size + topics.size + applications.size + externalClusters.size > 0;
    const watchesCaches = () =>
      this.#ledMs >= CACHES_ONLY_AFTER_MS &&
      ([...groups.keys()].some((key) => isManagedRedis(state, key)) || this.#hasTlsGroups());
    // The hosts of the last application still hold its rules after its removal.
    const hasWork = hasTopics || serviceHosts.size > 0;
    // Any node may have to call the operators' webhook.
    const isNeeded = this.#ports.tellsOperators || (this.#leads() && (hasWork || watchesCaches()));
    if (isNeeded) this.#worker.started();
    if (this.#leads()) this.#remind();
    this.#silentMs = isNeeded || this.#worker.isRunning ? this.#silentMs + WATCH_EVERY_MS : 0;
  }

  /**
   * Raises the reminder alerts, such as those about tokens. This is not done in the worker, because a tier without
   * topics may run no worker, but has tokens too.
   */
  #remind(): void {
    const { nodeApi, clock } = this.#ports;
    const alerts = remindersOf(nodeApi.state(), nodeApi.alerts(), nodeApi.status().node, clock.now().wallMs);
    if (alerts.length + this.#raisedIds(REMINDERS).size > 0)
      void nodeApi.submit({ type: 'sampledAlerts', names: REMINDERS, alerts });
  }

  #brokerCalls(): Pick<
    NodeCalls,
    | 'packedSetTask'
    | 'setBrokers'
    | 'setsBeside'
    | 'isDeclaredOnSets'
    | 'queueChangeTask'
    | 'streamsTask'
    | 'groupState'
  > {
    const { nodeApi, clock, inSlices } = this.#ports;
    return {
      packedSetTask: async (set, mustBeCurrent) => {
        const current = mustBeCurrent ? await this.#current() : accepted(null);
        if (!current.ok) return current;
        const { wallMs } = clock.now();
        return inSlices(setTaskOf(nodeApi.state(), set, wallMs, idcLossesIn(nodeApi.alerts(), wallMs)));
      },
      setBrokers: (set) => brokersOf(nodeApi.state(), set),
      setsBeside(sets) {
        const { namedSets } = nodeApi.state();
        const clusters = new Set(sets.map((set) => namedSets.get(set)?.cluster));
        return [...namedSets.values()].flatMap(({ cluster, name }) =>
          clusters.has(cluster) && !sets.includes(name) ? name : [],
        );
      },
      isDeclaredOnSets: (topic) => nodeApi.state().declaredTopics.has(topic),
      queueChangeTask: async (topic) => {
        const current = await this.#current();
        return current.ok ? queueChangeTaskOf(nodeApi.state(), topic) : current;
      },
      streamsTask: async (group, names) => {
        const current = await this.#current();
        if (!current.ok) return current;
        const wanted = names && new Set(names);
        const topics = (this.#catalog.topicsByGroup().get(group) ?? [])
          .filter(({ name }) => wanted?.has(name) ?? true)
          .map((topic) => ({ topic, declaredGroups: this.#catalog.declaredFor(topic) }));
        return accepted({ state: this.#groupState(group), topics });
      },
      groupState: (group) => this.#groupState(group),
    };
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

  /** The worker does not start on the state of an old release. */
  #isBelowBaseLevel(): boolean {
    return isBelowBaseLevel(this.#ports.nodeApi.state());
  }

  #leads(): boolean {
    return this.#ports.nodeApi.status().role === 'leader';
  }

  readonly #nodesFor: NodesFor = (idc) => {
    const { nodeApi, isConnected } = this.#ports;
    const { node: self } = nodeApi.status();
    return nodesFor(nodeApi.state(), idc).filter((node) => node === self || isConnected(node));
  };

  async #forReader<Value>(
    ask: (worker: RemoteWorker) => Promise<Result<Value>>,
    options = { changes: false },
  ): Promise<Result<Value>> {
    if (this.#isBelowBaseLevel()) return refused('noLeader', AWAITS_RAISE);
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

  /** Passes a Raft read barrier, which keeps a lagging node from acting on a former master or on outdated declarations. */
  #current(): Promise<Result<unknown>> {
    return this.#ports.nodeApi.submit({ type: 'readBarrier' });
  }

  #watchedSets(): WatchedSet[] {
    const state = this.#ports.nodeApi.state();
    const mastered = [...state.namedSets.values()].filter(({ addresses }) => addresses.has(0));
    return placesOf(state, mastered, this.#nodesFor).map((place) => {
      const set = state.namedSets.get(place.set);
      const master = `${set?.addresses.get(0)} ${state.brokerSets.get(place.set)?.masterEpoch}`;
      return {
        ...place,
        brokerIds: recordedBrokersOf(state, place.set).map(({ id }) => id),
        ...setTraitsOf(state, place.set),
        master,
        slaves: (set?.addresses.size ?? 1) - 1,
        topics: `${set?.topics} ${set?.rewrites?.count}`,
      };
    });
  }

  /**
   * Returns the part of the state about one broker group. The group itself is left out if the nodes have no login at
   * its servers.
   */
  #groupState(key: GroupKey): StreamsTask['state'] {
    const { tierId, groups } = this.#ports.nodeApi.state();
    const group = groups.get(key);
    return {
      tierId,
      groups: new Map(group && isManagedRedis({ groups }, key) ? [[key, group]] : []),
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
      idcLosses: idcLossesIn(nodeApi.alerts(), this.#ports.clock.now().wallMs),
      raisedIds: this.#raisedIds(SAMPLED_ALERTS),
      declaredSets: new Set([
        ...sets.flatMap(({ cluster, name }) => (clusters.has(cluster) ? name : [])),
        ...[...state.declaredTopics.values()].flatMap(({ queues }) => queues.map(({ set }) => set)),
        ...[...state.topicRemovals.values()].flat(),
      ]),
    };
  }
}
