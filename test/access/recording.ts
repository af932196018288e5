/** Mocks of the brokers and of the leader. They record each request, and carry none out. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientReply, ClientRequest } from '../../src/core/leader/requests.ts';
import type { MessageLife } from '../../src/core/primitives/message-life.ts';
import { accepted, refused } from '../../src/core/primitives/refusal.ts';
import { ownershipOf } from '../../src/core/state/applications/ownership.ts';
import type { TopicPlace } from '../../src/core/state/topic-view.ts';
import type { BrokerOf } from '../../src/governance/brokers/kinds.ts';
import type { Subscription, TopicBroker } from '../../src/governance/brokers/port.ts';
import type { FeaturePorts } from '../../src/governance/worker/feature.ts';
import type { GovernancePort } from '../../src/governance/worker/governance-port.ts';
import { messageViews } from '../../src/governance/worker/messages/requests.ts';
import { messageCalls } from '../../src/governance/worker/node-side/messages.ts';
import type { NodeSide } from '../../src/governance/worker/node-side/ports.ts';
import { IDLE_GOVERNANCE } from '../http/fake-governance.ts';
import type { FakeNode } from '../http/fake-node.ts';

export type Effect =
  | { readonly kind: 'read' | 'write' | 'manage'; readonly topic: string }
  /** The request has used the offsets, members or dead letters of the consumer group whose `cluster/name` is `key`. */
  | { readonly kind: 'group'; readonly key: string }
  | { readonly kind: 'change'; readonly request: ClientRequest };

/**
 * The marker that the mocks return as every message key, hot key and stock producer, so that a test can see which topic
 * an answer reveals.
 */
const contentsOf = (topic: string): string => `<contents of ${topic}>`;

/** Returns a `read` effect for each topic whose message keys appear in the answer. */
export const readsIn = (answer: string): Effect[] =>
  [...answer.matchAll(/<contents of (.+?)>/g)].map(([, topic = '']) => ({ kind: 'read', topic }));

const NOT_DONE = refused('busy', 'This test carries nothing out.');

export const ADMITTED = 'The leader has admitted this session to its topic.';

function recordingBroker(effects: Effect[]): Partial<TopicBroker> {
  const use = async (kind: 'read' | 'write' | 'manage', places: readonly TopicPlace[]) => {
    for (const { topic } of places) effects.push({ kind, topic });
    return NOT_DONE;
  };
  const ofGroup = ({ places, consumerGroup }: Omit<Subscription, 'topic'>, reads: boolean) => {
    for (const { cluster } of places) effects.push({ kind: 'group', key: `${cluster}/${consumerGroup}` });
    return use('read', reads ? places : []);
  };
  return {
    send: (places) => use('write', places),
    cancel: (place) => use('manage', [place]),
    tail: (place) => use('read', [place]),
    resend: (place, { consumerGroup }) => ofGroup({ places: [place], consumerGroup }, true),
    replay: async (of) => {
      await use('write', of.places);
      return ofGroup(of, true);
    },
    async reposition(places, { consumerGroup, isPlan }) {
      if (!isPlan) await ofGroup({ places, consumerGroup }, true);
      return accepted({ queues: [], notes: [], problems: [] });
    },
    deadLetters: (of) => ofGroup(of, true),
    deadLetter: (of) => ofGroup(of, true),
    settleDeadLetters: (of, action) => ofGroup(of, action === 'resend'),
    forget: (of) => ofGroup(of, false),
    oldestLeft: async () => accepted([]),
    async look(place) {
      const key = contentsOf(place.topic);
      const producer = place.kind === 'rocketmq' && { application: key, host: key };
      const life = { ...place, ...producer, id: 'x', deliveries: [], content: { key } };
      return accepted({ lives: [life as unknown as MessageLife], at: null });
    },
  };
}

export function recordingGovernance(node: FakeNode, effects: Effect[]): GovernancePort {
  const broker = recordingBroker(effects) as TopicBroker;
  const ports = {
    node: messageCalls({ nodeApi: node, current: async () => accepted(null) } as unknown as NodeSide),
    brokers: { clock: { now: () => ({ monotonicMs: 0, wallMs: 1e12 }) } },
    applications: () => ownershipOf(node.store.applications.values()),
    withBrokers: (request: (brokerOf: BrokerOf) => unknown) => request(() => broker),
  };
  const rateOf = (cluster: string, topic: string) => ({ cluster, topic, hotKey: { key: contentsOf(topic) } });
  const views = {
    ...messageViews(ports as unknown as FeaturePorts),
    existingTopics: () => accepted([]),
    inventory: () => ({ consumerGroups: [], undeclaredTopics: [], problems: [] }),
    topicRateList: () => ({
      topics: [
        ...[...node.store.topics.values()].map(({ cluster, name }) => rateOf(cluster, name)),
        ...[...node.store.topicQueues.keys()].map((name) => rateOf('rmq', name)),
      ],
    }),
  };
  return {
    ...IDLE_GOVERNANCE,
    async view(name, query) {
      const view: ((query: unknown) => Promise<never>) | undefined = Reflect.get(views, String(name));
      return view === undefined ? NOT_DONE : accepted(await view(query));
    },
  };
}

/**
 * Makes the node record the requests to the leader instead of applying them, so that every request meets the same
 * state.
 */
export function recordRequests(node: FakeNode, effects: Effect[]): void {
  node.submit = async (request): Promise<ClientReply> => {
    switch (request.type) {
      case 'readBarrier':
        return accepted({ kind: 'current', index: node.store.appliedIndex });
      case 'clientList':
        return accepted({
          kind: 'clientList',
          list: { clients: [], isComplete: true, isDealt: true, leftOff: 0, undeclared: [] },
        });
      case 'allocationPoll':
        effects.push(
          { kind: 'group', key: `${request.cluster}/${request.consumerGroup}` },
          { kind: 'read', topic: request.topic },
        );
        return NOT_DONE;
      case 'clientSession': {
        const {
          cluster,
          report: { consumer, topics },
        } = request;
        if (consumer !== null) effects.push({ kind: 'group', key: `${cluster}/${consumer.consumerGroup}` });
        const existing = topics.filter(
          (name) => node.store.topics.has(`${cluster}/${name}`) || node.store.topicQueues.has(name),
        );
        for (const topic of existing) effects.push({ kind: consumer === null ? 'write' : 'read', topic });
        if (request.report.holdMs > 0) await sleep(request.report.holdMs, undefined, { ref: false });
        // Reporting the problem `notRunning` makes a gateway end its long poll at once.
        const problems = existing.map(() => refused('notRunning', ADMITTED).refusal);
        return accepted({
          kind: 'sessionOrders',
          orders: { orders: 'o', consumer: null, routesIndex: 0, problems, wallMs: Date.now() },
        });
      }
      default:
        effects.push({ kind: 'change', request });
        return NOT_DONE;
    }
  };
}
