/** Queries of clients, brokers and tools: where a topic is, who is registered, and which topics there are. */

import { clusterName, groupName } from '../../../core/primitives/identifiers.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import {
  clusterInfoOf,
  type ListedSet,
  memberGroupOf,
  orderSettingOf,
  registeredTopics,
  systemTopicsOf,
  topicsByUnitFlags,
  topicsOfCluster,
  type UnitFlags,
} from '../../../core/routing/name-lists.ts';
import {
  type RouteViewer,
  routeOfTopic,
  type TopicRoute,
  withActingMasters,
} from '../../../core/routing/topic-route.ts';
import type { SetQueues, StaticQueues } from '../../../core/state/rocketmq/broker-set-state.ts';
import type { MetadataState } from '../../../core/state/state.ts';
import { REQUEST, RESPONSE, type RequestCode } from '../../wire/codes.ts';
import { encodeFastjson, type NumberKeys } from '../../wire/fastjson.ts';
import { jsonBody } from '../../wire/parse.ts';
import { type RemotingCommand, readsStandardJson } from '../../wire/remoting-command.ts';
import { failure, type RemotingAnswer, successBody } from '../answer.ts';
import { whileCurrent } from '../asking.ts';
import type { ListenerCommand, RemotingCall } from '../command.ts';
import { flagIn, requesterSite, textIn, zoneIn } from '../names.ts';

/**
 * Whether numeric keys are quoted in the answer. Clients that ask for standard JSON, or are new enough, get quotes.
 * That is the stock servers' rule for routes. pollux applies it to the lists of clusters and members too, which clients
 * read with the same parser.
 */
const numberKeysOf = ({ fields, version }: RemotingCommand): NumberKeys =>
  readsStandardJson(version) || flagIn(fields, 'acceptStandardJsonOnly') === true ? 'quoted' : 'unquoted';

const byId = <Value>(pairs: Iterable<readonly [number, Value]>): ReadonlyMap<number, Value> =>
  new Map([...pairs].sort(([one], [other]) => one - other));

/** A broker set as RocketMQ's BrokerData, with the fields in the order in which Java writes them. */
const brokerData = ({ cluster, name, addresses, enableActingMaster, site, zone }: ListedSet) => ({
  brokerAddrs: byId(addresses),
  brokerName: name,
  cluster,
  enableActingMaster,
  // The field holds one zone, but a set spans several IDCs, so it names the master's.
  zoneName: zone ?? site ?? undefined,
});

const queueData = ({ name, permission, readQueues, sysFlag, writeQueues }: SetQueues) => ({
  brokerName: name,
  perm: permission,
  readQueueNums: readQueues,
  topicSysFlag: sysFlag,
  writeQueueNums: writeQueues,
});

const queueMapping = (topic: string, { name, queues, epoch, scope, totalQueues }: StaticQueues) => ({
  bname: name,
  currIdMap: byId(queues),
  dirty: false,
  epoch,
  scope,
  topic,
  totalQueues,
});

/** What the answer to 105 depends on, beside the topic's queues and the brokers. */
type RouteQuery = {
  readonly topic: string;
  readonly viewer: RouteViewer;
  readonly numberKeys: NumberKeys;
  /** The queues to which producers restrict themselves, as `set:queues;set:queues`. */
  readonly orderSetting: string | null;
};

/** Encodes a route. Queue mappings are sent for static topics only, as a client that gets one uses no other queues. */
const routeBody = ({ sets, queues, staticQueues, topic }: TopicRoute, query: RouteQuery): Buffer =>
  encodeFastjson(
    {
      brokerDatas: sets.map(brokerData),
      filterServerTable: {},
      orderTopicConf: query.orderSetting ?? undefined,
      queueDatas: queues.map(queueData),
      topicQueueMappingByBroker:
        staticQueues.length === 0
          ? undefined
          : new Map(staticQueues.map((part) => [part.name, queueMapping(topic, part)])),
    },
    query.numberKeys,
  );

const NO_SUCH_TOPIC = failure(
  RESPONSE.topicNotExist,
  'No topic route info in name server for the topic: its name is longer than any',
);

const lookUpRoute = whileCurrent(({ listener, channel, request }: RemotingCall): RemotingAnswer => {
  const topic = textIn(request.fields, 'topic');
  if (topic.length > LIMITS.rocketmqTopicCharacters) return NO_SUCH_TOPIC;
  const state = listener.nodeApi.state();
  const zone = zoneIn(request.fields);
  const site = requesterSite(state, zone.name, channel.siteByAddress);
  const storedOrder = orderSettingOf(state, topic);
  const orderSetting = listener.options.orderMessageEnable === true ? storedOrder : null;
  const viewer = { site, zone: zone.name, zoneMode: zone.isStrict };
  const query = { topic, viewer, numberKeys: numberKeysOf(request), orderSetting };
  return listener.routes.answer(state, keyOf(query, storedOrder), state.topicQueues.get(topic), () =>
    routeAnswer(state, query),
  );
});

/** 105: the route of a topic, as seen from the IDC of the client. Its answer is cached. */
export const getRoute: ListenerCommand = {
  code: REQUEST.getRouteInfoByTopic,
  run: (call) =>
    call.listener.failingMasters
      .delayOf(textIn(call.request.fields, 'topic'))
      ?.then(() => lookUpRoute(call)) ?? lookUpRoute(call),
};

/**
 * The cache key of a route. Its parts are joined by line ends, which no name contains. It includes the order setting,
 * which affects the route even where clients are not sent it.
 */
const keyOf = (
  { topic, viewer: { site, zone, zoneMode }, numberKeys }: RouteQuery,
  orderSetting: string | null,
): string =>
  `${topic}\n${site ?? ''}\n${zone ?? ''}\n${zoneMode}\n${numberKeys}${orderSetting === null ? '' : `\n${orderSetting}`}`;

/**
 * The answer to a route query. A missing route is an error, as on a stock server. An empty route would make clients
 * forget the one that they have.
 */
function routeAnswer(state: MetadataState, query: RouteQuery): RemotingAnswer {
  const route = routeOfTopic(state, query.topic, query.viewer);
  return route.ok
    ? successBody(routeBody(withActingMasters(route.value), query))
    : failure(RESPONSE.topicNotExist, route.refusal.message);
}

/** 106: all clusters and broker sets. Brokers of RocketMQ 5 ask every five seconds, so the answer is cached. */
export const getClusterInfo: ListenerCommand = {
  code: REQUEST.getBrokerClusterInfo,
  run: whileCurrent(({ listener, request }) => {
    const state = listener.nodeApi.state();
    const numberKeys = numberKeysOf(request);
    // This cache key cannot collide with a route's, because those contain line ends.
    const key = `cluster info, ${numberKeys}`;
    return listener.routes.answer(state, key, null, () => clusterInfo(state, numberKeys));
  }),
};

function clusterInfo(state: MetadataState, numberKeys: NumberKeys): RemotingAnswer {
  const { sets, clusters } = clusterInfoOf(state);
  const brokerAddrTable = new Map(sets.map((set) => [set.name, brokerData(set)]));
  return successBody(encodeFastjson({ brokerAddrTable, clusterAddrTable: clusters }, numberKeys));
}

/** 901: the brokers of a set. An unknown set has none, which is no error. */
export const getMemberGroup: ListenerCommand = {
  code: REQUEST.getBrokerMemberGroup,
  run: whileCurrent(({ listener, request }) => {
    const cluster = textIn(request.fields, 'clusterName');
    const brokerName = textIn(request.fields, 'brokerName');
    const members = memberGroupOf(listener.nodeApi.state(), clusterName(cluster), groupName(brokerName));
    const brokerMemberGroup = { brokerAddrs: byId(members), brokerName, cluster };
    return successBody(encodeFastjson({ brokerMemberGroup }, numberKeysOf(request)));
  }),
};

/** Request 206. */
export const getAllTopics: ListenerCommand = {
  code: REQUEST.getAllTopicListFromNameserver,
  run: whileCurrent(({ listener }) =>
    successBody(jsonBody({ topicList: registeredTopics(listener.nodeApi.state()) })),
  ),
};

/** Request 224. */
export const getTopicsByCluster: ListenerCommand = {
  code: REQUEST.getTopicsByCluster,
  run: whileCurrent(({ listener, request }) => {
    const cluster = clusterName(textIn(request.fields, 'cluster'));
    return successBody(jsonBody({ topicList: topicsOfCluster(listener.nodeApi.state(), cluster) }));
  }),
};

/**
 * 304: the system topics, which are one for each cluster and each broker set, named after it. Tools get the other
 * system topics from a broker.
 */
export const getSystemTopics: ListenerCommand = {
  code: REQUEST.getSystemTopicListFromNs,
  run: whileCurrent(({ listener }) => {
    const { topics, brokerAddress } = systemTopicsOf(listener.nodeApi.state());
    const brokerAddr = brokerAddress === null ? {} : { brokerAddr: brokerAddress };
    return successBody(jsonBody({ ...brokerAddr, topicList: topics }));
  }),
};

const unitTopicList = (code: RequestCode, isWanted: (flags: UnitFlags) => boolean): ListenerCommand => ({
  code,
  run: whileCurrent(({ listener }) =>
    successBody(jsonBody({ topicList: topicsByUnitFlags(listener.nodeApi.state(), isWanted) })),
  ),
});

/**
 * 311 to 313: the topics of a unit, the topics that units subscribe to, and those of the latter that belong
 * to no unit.
 */
export const UNIT_TOPIC_LISTS: readonly ListenerCommand[] = [
  unitTopicList(REQUEST.getUnitTopicList, ({ isUnit }) => isUnit),
  unitTopicList(REQUEST.getHasUnitSubTopicList, ({ hasUnitSubscription }) => hasUnitSubscription),
  unitTopicList(REQUEST.getHasUnitSubUnunitTopicList, (flags) => flags.hasUnitSubscription && !flags.isUnit),
];
