/** Generates valid requests for an endpoint, with every way to name its target. */
import { ENDPOINTS, type EndpointName } from '../../src/contract/endpoints.ts';
import { reportOf } from '../core/sessions/fixture.ts';
import { CLUSTERS, groupIn, type Holder, SUBJECTS, type Subject } from './platform.ts';

type Names = {
  readonly cluster: string;
  readonly topic: string;
  readonly on: Subject['on'];
  readonly application: string;
  readonly consumerGroup: string;
  readonly group: string;
};

export type Request = { readonly path: string; readonly body: object | undefined; readonly names: Names };

const LETTER = 'orders-a:1-0';

const fileOf = ({ application: name }: Names, rest: object) => ({
  application: { name, owner: name, contact: 'chat', class: 'S3', ...rest },
});

const repositions = ({ topic }: Names) => [{ to: 'now', topics: [topic] }];

/**
 * The request bodies for each endpoint. An endpoint that is not listed gets an empty body. The test fails if such an
 * endpoint is limited by a scope and the empty body is not valid for it.
 */
const BODIES: Partial<Record<EndpointName, (names: Names) => readonly object[]>> = {
  heartbeat: ({ group }) => [
    { group, replica: 'r', report: { incarnation: 'i', role: 'slave', lineage: 'l', offset: '0' } },
  ],
  clientSession: ({ topic, application, consumerGroup }) => [
    reportOf('a-consumer-session', { application, topics: [topic] }, { consumerGroup }),
    reportOf('a-producer-session', { application, topics: [topic], consumer: null }),
  ],
  allocate: ({ consumerGroup }) => [{ consumerGroup, members: [{ member: 'm' }] }],
  messageSend: () => [{ bodies: ['x'] }],
  messageReplay: () => [{ messages: [{ id: 'x', properties: {}, bodyBase64: '', bornWallMs: 1 }] }],
  messageSearch: ({ topic }) => [{ topic, limit: 2 }, { limit: 100 }],
  messageResend: ({ on }) => [{ id: 'x', group: on === 'proxies' ? 'set-a' : on, queue: 0, position: '1' }],
  messageCancel: ({ on }) => [{ id: 'x', group: on === 'proxies' ? 'set-a' : on, queue: 0, position: '1' }],
  topicChange: () => [{ owner: 'x' }],
  rocketmqTopicChange: () => [{ owner: 'x' }],
  queueChangeBegin: ({ on }) => [{ queues: [{ group: on, readQueues: 16, writeQueues: 16 }] }],
  topicNearSet: ({ topic }) => [{ topic, near: 'strict' }],
  writeStopSet: () => [{ forMs: 60_000 }],
  consumerGroupChange: ({ topic }) => [{ topics: [topic] }],
  consumerGroupPause: () => [{ scope: { kind: 'group' } }],
  consumerGroupResume: () => [{ scope: null }],
  consumerGroupRewind: repositions,
  consumerGroupSkip: repositions,
  deadLetterResend: () => [{ ids: [LETTER] }],
  deadLetterDrop: () => [{ ids: [LETTER] }],
  applicationApply: (names) => [
    fileOf(names, { topics: [{ name: names.topic, queues: { [names.on]: 1 } }] }),
    fileOf(names, { consumerGroups: [{ name: names.consumerGroup, topics: [names.topic] }] }),
  ],
  requestDecide: () => [{ decision: 'approve', reason: 'x' }],
  silenceAdd: ({ application }) => [{ application, forMs: 60_000, reason: 'x' }],
  webhookTest: ({ application }) => [{ application }],
  groupChange: () => [{ cooldownMs: 1_000 }],
  groupAlign: () => [{}, { unsafe: true }],
  failover: () => [{}, { unsafe: true }],
  replicaOrder: () => [{ order: 'drain' }],
  stopAdd: ({ group }) => [{ scope: { kind: 'group', group } }, { scope: { kind: 'all' } }],
  stopResume: ({ group }) => [{ scope: { kind: 'group', group } }, { scope: { kind: 'idc', site: 'idc-a' } }],
};

/**
 * Yields every combination of a topic and a cluster, with the caller's own application and consumer group. The `owned-`
 * topics of `bank` are also combined with the application and consumer group of `bank`.
 */
function* namingsFor({ team = 'spy' }: Holder): Generator<Names> {
  for (const subject of SUBJECTS)
    for (const cluster of CLUSTERS) {
      const topic = { cluster, topic: subject.name, on: subject.on };
      yield { ...topic, application: team, consumerGroup: groupIn(cluster, team), group: 'orders-a' };
      if (subject.name.startsWith('owned-'))
        yield { ...topic, application: 'bank', consumerGroup: groupIn(cluster, 'bank'), group: 'orders-b' };
    }
}

export function* requestsOf(name: EndpointName, holder: Holder): Generator<Request> {
  const endpoint = ENDPOINTS[name];
  const takesCluster = endpoint.query.safeParse({ cluster: 'x' }).success;
  const seen = new Set<string>();
  for (const names of namingsFor(holder)) {
    const parameters = { ...names, id: name === 'deadLetterGet' ? LETTER : 'x' };
    const filled = endpoint.path.replaceAll(/:(\w+)/g, (_, key: string) =>
      encodeURIComponent(Reflect.get(parameters, key) ?? 'x'),
    );
    const path = takesCluster ? `${filled}?cluster=${names.cluster}` : filled;
    for (const body of endpoint.body === null ? [undefined] : (BODIES[name]?.(names) ?? [{}])) {
      const key = path + JSON.stringify(body);
      if (!seen.has(key)) yield { path, body, names };
      seen.add(key);
    }
  }
}
