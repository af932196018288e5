/** The governance worker: it answers its node's requests from shared samples, and runs the periodic jobs. */
import type { MessagePort } from 'node:worker_threads';
import { type BirpcReturn, createBirpc } from 'birpc';
import { connectorOf } from '../brokers/rocketmq/requests.ts';
import { awaitCopy } from '../brokers/rocketmq/slave-copy.ts';
import { findInOwnTail, type TailQuery } from '../brokers/streams/messages/tails.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { externalRows, pageOf, rocketmqRows, streamsRows } from '../core/topics/backlogs.ts';
import { sampledClients } from '../core/topics/clients.ts';
import { GOVERNANCE_LIMITS } from '../core/topics/limits.ts';
import { Features } from './features.ts';
import type { BrokerPorts } from './job-ports.ts';
import { runJob } from './jobs.ts';
import { PeerWorkers } from './peer-workers.ts';
import type { JobRunner, NodeCalls, SetPlace, WorkerCalls } from './ports.ts';
import { Schedule } from './schedule.ts';
import { isDoneWithin, SharedResults } from './shared-results.ts';

const TICK_MS = 1_000;

const sampleOrders = (sets: readonly SetPlace[]) =>
  sets.map(({ set, nodes }) => ({ job: { kind: 'rocketmq', set } as const, nodes }));

async function reconcile(results: SharedResults, sets: readonly SetPlace[]): Promise<Result<null>> {
  const problemsAt = async ({ set, nodes }: SetPlace): Promise<readonly string[]> => {
    const job = { kind: 'reconcile', set } as const;
    if (!(await isDoneWithin(results.refresh({ job, nodes }, true), GOVERNANCE_LIMITS.changeWaitMs)))
      return [`The master of ${set} has not answered in time.`];
    const done = results.read(job);
    return done.ok ? done.value.value.problems : [done.refusal.message];
  };
  const problems = (await Promise.all(sets.map(problemsAt))).flat();
  return problems.length === 0
    ? accepted(null)
    : refused('timedOut', problems.slice(0, GOVERNANCE_LIMITS.problemsNamed).join(' '));
}

const callsOf = (
  brokers: BrokerPorts,
  results: SharedResults,
  peers: PeerWorkers,
  features: () => Features,
): WorkerCalls => ({
  async view(name, query) {
    // A request right after `pollux apply` has to see that application.
    await features().refreshApplications();
    const view: (query: never) => unknown = features().views[name];
    return accepted(await view(query as never));
  },
  async backlogs({ query, last, streams, external, sets, declarations, proxied }) {
    const [ofStreams, sampled, ofSets] = await Promise.all([
      results.samplesOf(streams),
      results.samplesOf(external),
      results.samplesOf(sampleOrders(sets)),
    ]);
    const ofExternal = externalRows(sampled.samples, declarations, query, last);
    const rows = [
      ...ofExternal.rows,
      ...streamsRows(ofStreams.samples, declarations, query, last),
      ...rocketmqRows(ofSets.samples, declarations, query, last, proxied),
    ];
    const problems = [ofStreams, sampled, ofExternal, ofSets].flatMap((one) => one.problems);
    return accepted({ ...pageOf(rows, last), problems });
  },
  async clients(query, sets, declarations) {
    const { samples, problems } = await results.samplesOf(sampleOrders(sets));
    return accepted({ ...sampledClients(samples, declarations, query), problems });
  },
  reconcile: (sets) => reconcile(results, sets),
  async queueChangeObstacles(order) {
    const { samples, problems } = await results.samplesOf([order]);
    return accepted([
      ...samples.flatMap(({ value }) => value.waitsFor),
      ...problems.map(({ message }) => message),
    ]);
  },
  awaitCopy: (order) => awaitCopy(connectorOf(brokers, order.cluster), order),
  receive: (from, bytes) => peers.receive(from, bytes),
  ping: () => undefined,
});

/** Serves the node at the other end of `port` until the thread ends. */
export function serveNode(port: MessagePort, brokers: BrokerPorts, others: readonly NodeName[]): void {
  const nowMs = (): number => brokers.clock.now().monotonicMs;
  const logBug = (error: unknown): void => {
    const fields = { event: 'governance.bug', stack: error instanceof Error ? error.stack : null };
    // Calls that were under way fail when the node closes the port.
    if (!node.$closed) void node.log('error', fields, messageOf(error));
  };
  const run: JobRunner = (job) =>
    runJob({ ...brokers, node, results: () => results }, job).catch((error: unknown) => {
      logBug(error);
      return {
        finding: refused(
          'internalError',
          `${brokers.self} met a bug while it read a master; its log says more.`,
        ),
        restMs: 0,
      };
    });
  const inOwnTail = (query: TailQuery) => findInOwnTail(node, brokers.dataDirectory, query);
  const peers = new PeerWorkers({
    others,
    send: (to, bytes) => void node.send(to, bytes),
    results: () => results,
    findInOwnTail: inOwnTail,
    mayReadMessages: brokers.mayReadMessages,
    onProblem: (peer, problem) => void node.log('info', { event: 'governance.peerFailed', peer }, problem),
  });
  const results: SharedResults = new SharedResults({ self: brokers.self, run, peers, nowMs });
  const node: BirpcReturn<NodeCalls, WorkerCalls> = createBirpc<NodeCalls, WorkerCalls>(
    callsOf(brokers, results, peers, () => features),
    {
      post: (message) => port.postMessage(message),
      on: (receive) => void port.on('message', receive),
      eventNames: ['send', 'log'],
    },
  );
  const schedule = new Schedule(node, results, nowMs);
  const features: Features = new Features({ node, results, brokers }, (keeper, query) =>
    keeper === brokers.self ? inOwnTail(query) : peers.findInTail(keeper, query),
  );
  const tick = async (): Promise<void> => {
    if (node.$closed) return;
    await schedule.tick().catch(logBug);
    await features.tick(logBug).catch(logBug);
    // The timer is unref'd, so that the thread ends when its message port closes.
    setTimeout(tick, TICK_MS).unref();
  };
  port.once('close', () => node.$close());
  void tick();
}
