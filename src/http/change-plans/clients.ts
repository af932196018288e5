/** Finds the connected clients that could not follow a change of a topic's queues. */
import type { ClientList, ClientRow } from '../../core/leader/session-requests.ts';
import { CLIENT_PACKAGES } from '../../core/primitives/broker-kinds.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { retiresQueues } from '../../core/primitives/queue-counts.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import { visibleText } from '../../core/primitives/visible-text.ts';
import type { MetadataState, Topic } from '../../core/state/state.ts';
import { isRecount, needsCut } from '../../core/state/tier/topic-changes.ts';
import { viewOfTopic } from '../../core/state/topic-view.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { externalOf } from './remarks.ts';
import { GROUPS_ASKED, stockMembersOf } from './stock-members.ts';

const CLIENTS_NAMED = 10;

/** `strandsClients` is true if a connected client will certainly stop working. */
export type ClientFindings = { readonly warnings: string[]; readonly strandsClients: boolean };

/** One way in which a client fails to follow. A client is named only under the first obstacle that concerns it. */
type Obstacle = {
  readonly concerns: (client: ClientRow) => boolean;
  readonly text: (names: string) => string;
  readonly isCertain: boolean;
};

/**
 * Whether a client's SDK is too old for a safe queue change. Before 0.2, a master cannot refuse its writes for using an
 * outdated route, and its consumers do not finish old queues before reading new ones.
 */
const isOutdated = ({ version }: ClientRow): boolean => version === null || /^0\.[01]\./.test(version);

const nameOf = ({ application, consumer, version }: ClientRow): string =>
  `${consumer === null ? `producer ${application}` : `consumer ${consumer.member} of ${consumer.consumerGroup}`} (${version ?? 'no version'})`;

const namesText = (names: readonly string[]): string =>
  visibleText(firstNames([...new Set(names)], CLIENTS_NAMED));

function obstaclesOnStreams(topic: Topic, to: Topic['queues']): Obstacle[] {
  const risks = [
    ...(needsCut(topic, { from: topic.queues, to }) ? ['keep the order of keys'] : []),
    ...(retiresQueues(topic.queues, to) ? ['notice a retired queue after a long pause'] : []),
  ].join(', or to ');
  const text = (names: string): string => `These clients are too old to ${risks}: ${names}.`;
  return risks === '' ? [] : [{ concerns: isOutdated, text, isCertain: false }];
}

function obstaclesOfMove(state: MetadataState, topic: Topic, to: Topic['queues']): Obstacle[] {
  const isUndeclared = ({ consumer }: ClientRow): boolean =>
    consumer !== null &&
    !state.consumerGroups.get(`${topic.cluster}/${consumer.consumerGroup}`)?.topics?.includes(topic.name);
  const ofEveryMove: Obstacle[] = [
    {
      concerns: isOutdated,
      text: (names) => `These clients are too old to follow the move: ${names}. Upgrade their SDK.`,
      isCertain: true,
    },
    {
      concerns: isUndeclared,
      text: (names) =>
        `These consumers cannot follow the move, because their group is not declared with the topic: ${names}.`,
      isCertain: true,
    },
  ];
  const kind = externalOf(state, to)?.kind;
  if (kind === undefined) return ofEveryMove;
  return [
    ...ofEveryMove,
    {
      concerns: ({ lacksPackages }) => lacksPackages?.includes(kind) === true,
      text: (names) =>
        `These clients cannot follow the move, because they cannot load the package ${CLIENT_PACKAGES[kind]}: ${names}. Deploy them with it first.`,
      isCertain: true,
    },
    {
      concerns: ({ lacksPackages }) => lacksPackages === undefined,
      text: (names) =>
        `These clients have not reported whether they can load the package ${CLIENT_PACKAGES[kind]}, so check that yourself: ${names}.`,
      isCertain: false,
    },
  ];
}

type StockConsumers = { readonly names: readonly string[]; readonly isComplete: boolean };

/** The stock consumers of the topic at the external cluster that it leaves. */
async function stockConsumersOf(ports: HttpListenerPorts, topic: Topic): Promise<StockConsumers> {
  const query = { cluster: topic.cluster, topic: topic.name, limit: GROUPS_ASKED };
  const sampled = await ports.governance.view('flowList', query);
  const view = viewOfTopic(ports.nodeApi.state(), topic);
  const ofGroups = (sampled.ok ? sampled.value.flows : []).map(async ({ consumerGroup }) => {
    const members = await stockMembersOf(ports, view, consumerGroup);
    return members?.map((member) => `${member} of ${consumerGroup}`) ?? null;
  });
  const lists = await Promise.all(ofGroups);
  return {
    names: lists.flatMap((names) => names ?? []),
    isComplete: sampled.ok && sampled.value.leftOff === 0 && !lists.includes(null),
  };
}

export async function clientFindings(
  ports: HttpListenerPorts,
  topic: Topic,
  to: Topic['queues'],
  askForClients: () => Promise<Result<ClientList>>,
): Promise<ClientFindings> {
  const state = ports.nodeApi.state();
  const leavesExternal = externalOf(state, topic.change?.from ?? topic.queues) !== undefined;
  const isMove = leavesExternal || externalOf(state, to) !== undefined;
  const obstacles = isMove ? obstaclesOfMove(state, topic, to) : obstaclesOnStreams(topic, to);
  if (obstacles.length === 0 || isRecount(state, topic, to)) return { warnings: [], strandsClients: false };
  const [list, stock] = await Promise.all([
    askForClients(),
    leavesExternal ? stockConsumersOf(ports, topic) : { names: [], isComplete: true },
  ]);
  const clients = (list.ok ? list.value.clients : []).filter(({ topics }) => topics.includes(topic.name));
  const warnings: string[] = [];
  let strandsClients = stock.names.length > 0;
  for (const obstacle of obstacles) {
    const concerned = clients.filter((client) => obstacles.find((one) => one.concerns(client)) === obstacle);
    if (concerned.length === 0) continue;
    warnings.push(obstacle.text(namesText(concerned.map(nameOf))));
    strandsClients ||= obstacle.isCertain;
  }
  if (stock.names.length > 0)
    warnings.push(
      `These stock consumers stay on the old brokers, and get no more messages: ${namesText(stock.names)}.`,
    );
  if (!stock.isComplete)
    warnings.push(
      'The old brokers have not listed the members of every consumer group, so stock consumers that would stay behind may be missing here.',
    );
  if (!list.ok || !list.value.isComplete || list.value.leftOff > 0)
    warnings.push(
      'The leader cannot list all clients at the moment, so some that cannot follow may be missing here.',
    );
  return { warnings, strandsClients };
}
