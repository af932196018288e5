/** The governance worker: it answers its node's requests from shared samples, and runs the periodic jobs. */

import type { MessagePort } from 'node:worker_threads';
import { type BirpcReturn, createBirpc } from 'birpc';
import { messageOf } from '../../core/primitives/error-message.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { BugReporter } from '../brokers/contain-bug.ts';
import { newKafkaCaches } from '../brokers/kafka/broker.ts';
import type { WithBrokers } from '../brokers/kinds.ts';
import { withBrokers } from '../brokers/kinds.ts';
import { ownPendingCheck } from '../brokers/rocketmq/pending/orders.ts';
import { SearchPace } from '../brokers/search-pace.ts';
import { MAINTENANCE_TIMING } from '../brokers/streams/limits.ts';
import type { TailFinder } from '../brokers/streams/messages/tails.ts';
import { findInOwnTail, type UnreplicatedTailQuery } from '../brokers/streams/messages/tails.ts';
import { sampledClients } from '../topics/clients.ts';
import { GOVERNANCE_LIMITS } from '../topics/limits.ts';
import { unpackSetTask } from '../topics/tasks.ts';
import { pendingCheckOf } from './changes/pending-checks.ts';
import type { FeaturePorts } from './feature.ts';
import type { BrokerPorts, RemoteNode } from './job-ports.ts';
import { runJob } from './jobs.ts';
import { StateMirror } from './mirror.ts';
import { PeerWorkers } from './peer-workers.ts';
import type { JobRunner, NodeCalls, SetPlace, WorkerCalls } from './ports.ts';
import { Scheduler } from './scheduler.ts';
import { setKeeperOf } from './set-keeper.ts';
import { isDoneWithin, SharedResults } from './shared-results.ts';

const sampleOrders = (sets: readonly SetPlace[]) =>
  sets.map(({ set, nodes }) => ({ job: { kind: 'rocketmq', set } as const, nodes }));

async function reconcile(
  results: SharedResults,
  sets: readonly SetPlace[],
  names: readonly string[] | undefined,
): Promise<Result<null>> {
  const problemsAt = async ({ set, nodes }: SetPlace): Promise<readonly string[]> => {
    const job = { kind: 'reconcile', set } as const;
    if (!(await isDoneWithin(results.refresh({ job, nodes }, true), GOVERNANCE_LIMITS.changeWaitMs)))
      return [`The master of ${set} has not answered in time.`];
    const done = results.read(job);
    if (!done.ok) return [done.refusal.message];
    const { refusals } = done.value.value;
    return refusals.flatMap(({ name, message }) => ((names?.includes(name) ?? true) ? message : []));
  };
  const problems = (await Promise.all(sets.map(problemsAt))).flat();
  return problems.length === 0
    ? accepted(null)
    : refused('timedOut', problems.slice(0, GOVERNANCE_LIMITS.problemsNamed).join(' '));
}

const callsOf = (results: SharedResults, peers: PeerWorkers, scheduler: () => Scheduler): WorkerCalls => ({
  async view(name, query) {
    // A request right after `pollux apply` has to see that application.
    await scheduler().refreshApplications();
    const view: (query: never) => unknown = scheduler().views[name];
    return accepted(await view(query as never));
  },
  backlogs: async (order) => accepted(await scheduler().readings.backlogs(order)),
  async clients(query, sets, declarations) {
    const { samples, problems } = await results.samplesOf(sampleOrders(sets));
    return accepted({
      ...sampledClients(samples, declarations, query, scheduler().applications()),
      problems,
    });
  },
  reconcile: (sets, names) => reconcile(results, sets, names),
  async queueChangeObstacles({ key: topic, sinceIndex }, nodes) {
    const { samples, problems } = await results.samplesOf([{ job: { kind: 'queueChange', topic }, nodes }]);
    return accepted([
      ...samples.flatMap(({ value }) =>
        Number.parseInt(value.key, 10) === sinceIndex ? value.waitsFor : [],
      ),
      ...problems.flatMap(({ code, message }) =>
        code === 'stale' ? [] : `the leader has not said what the change waits for: ${message}`,
      ),
    ]);
  },
  runMoveStep: (cluster, address, ask) => scheduler().setMoveSteps.run(cluster, address, ask),
  probeMoves: (drillId, targets) => scheduler().moveProbes.probe(drillId, targets),
  receive: (from, bytes) => peers.receive(from, bytes),
  ping: () => undefined,
});

/** Adds `setTask` to the node's calls. They are a proxy that answers every name, so they cannot be spread into a new object. */
function withSetTasks(calls: BirpcReturn<NodeCalls, WorkerCalls>): RemoteNode {
  const setTask: RemoteNode['setTask'] = async (set, mustBeCurrent) => {
    const task = await calls.packedSetTask(set, mustBeCurrent);
    return task.ok ? accepted(unpackSetTask(task.value)) : task;
  };
  return Object.create(calls, { setTask: { value: setTask } });
}

/**
 * Builds the mirror and the logger. Neither throws when the message port to the node is closed, because the leader's
 * features keep running for a moment after that.
 */
const linksTo = (
  node: BirpcReturn<NodeCalls, WorkerCalls>,
  { self, clock }: BrokerPorts,
): Pick<FeaturePorts, 'mirror' | 'logger'> => ({
  mirror: new StateMirror({
    self,
    clock,
    pull: (known) => node.mirror(known),
    submit: (request) =>
      node.report(request).catch(() => refused('timedOut', 'The node does not answer its worker.')),
  }),
  logger: { warn: (fields, message) => void node.log('warn', fields, message).catch(() => undefined) },
});

/** Serves the node at the other end of `port` until the thread ends. Returns the function that logs a bug at that node. */
export function serveNode(port: MessagePort, brokers: BrokerPorts, others: readonly NodeName[]): BugReporter {
  const nowMs = (): number => brokers.clock.now().monotonicMs;
  const logBug = (error: unknown): void => {
    const fields = { event: 'governance.bug', stack: error instanceof Error ? error.stack : null };
    // Calls in flight fail when the node closes the message port. That is no bug, and can no longer be logged.
    if (!node.$closed) void node.log('error', fields, messageOf(error));
  };
  const run: JobRunner = (job) =>
    runJob(
      {
        node: remote,
        brokers,
        withBrokers: onBrokers,
        results: () => results,
        sdkReaders: () => scheduler.readings.sdkReaders(),
        obstacles: (key) => scheduler.changes.obstacles(key),
      },
      job,
    ).catch((error: unknown) => {
      logBug(error);
      return {
        finding: refused(
          'internalError',
          `${brokers.self} met a bug while it read a master; its log says more.`,
        ),
        restMs: 0,
      };
    });
  const inOwnTail = (query: UnreplicatedTailQuery) => findInOwnTail(remote, brokers.dataDirectory, query);
  const peers = new PeerWorkers({
    others,
    send: (to, bytes) => void node.send(to, bytes),
    results: () => results,
    findInOwnTail: inOwnTail,
    checkPendingHere: (order) => checkHere(order),
    mayReadMessages: brokers.mayReadMessages,
    onProblem: (peer, problem) => void node.log('info', { event: 'governance.peerFailed', peer }, problem),
  });
  const results: SharedResults = new SharedResults({ self: brokers.self, run, peers, nowMs });
  const node: BirpcReturn<NodeCalls, WorkerCalls> = createBirpc<NodeCalls, WorkerCalls>(
    callsOf(results, peers, () => scheduler),
    {
      post: (message) => port.postMessage(message),
      on: (receive) => void port.on('message', receive),
      eventNames: ['send', 'log', 'ticked'],
    },
  );
  const remote = withSetTasks(node);
  const findInTail: TailFinder = (keeper, query) =>
    keeper === brokers.self ? inOwnTail(query) : peers.findInTail(keeper, query);
  const checkHere = ownPendingCheck({ node: remote, brokers });
  const checkPending = pendingCheckOf(brokers, peers, checkHere);
  const host = {
    node: remote,
    brokers,
    pace: new SearchPace(brokers.clock),
    findInTail,
    checkPending,
    kafkaCaches: newKafkaCaches(),
    setKeeper: setKeeperOf(node, results, brokers.self),
  };
  const onBrokers: WithBrokers = (request) => withBrokers(host, request);
  const scheduler: Scheduler = new Scheduler(
    {
      node: remote,
      results,
      brokers,
      withBrokers: onBrokers,
      onBug: logBug,
      ...linksTo(node, brokers),
    },
    checkPending,
  );
  const tick = async (): Promise<void> => {
    if (node.$closed) return;
    await scheduler.tick().then(() => node.ticked(), logBug);
    brokers.timers.after(MAINTENANCE_TIMING.roundMs, () => void tick());
  };
  port.once('close', () => {
    node.$close();
    scheduler.close();
  });
  brokers.timers.after(0, () => void tick());
  return logBug;
}
