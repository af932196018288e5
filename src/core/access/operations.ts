/**
 * The permission that each operation of a listener needs, except for the HTTP endpoints, whose permissions stand in their
 * entries in `contract`. The listeners enforce these tables, and the manual's page of roles is generated from them. A
 * listener serves no operation that has no row.
 */
import type { Permission } from './roles.ts';

type Table = Readonly<Record<string, Permission>>;

/** The pages beside the endpoints. The console's files are public like `/`: they hold nothing of the tier. */
export const HTTP_PAGES = {
  '/': 'none',
  '/healthz': 'none',
  '/readyz': 'none',
  '/openapi.json': 'none',
  '/metrics': 'read',
  /** The heartbeats of Alibaba Sentinel clients, which cannot send a token. `governance.services` limits their addresses. */
  '/registry/machine': 'none',
} as const satisfies Table;

/** A row of `client|NAME` overrides that of `client`. `CLIENT LIST` and `KILL` reach other clients only with `operate`. */
export const SENTINEL_OPERATIONS: Table = {
  auth: 'none',
  hello: 'none',
  quit: 'none',
  reset: 'none',
  acl: 'discover',
  client: 'discover',
  command: 'discover',
  echo: 'discover',
  info: 'discover',
  ping: 'discover',
  publish: 'discover',
  role: 'discover',
  select: 'discover',
  subscribe: 'discover',
  psubscribe: 'discover',
  unsubscribe: 'discover',
  punsubscribe: 'discover',
  'sentinel|ckquorum': 'discover',
  'sentinel|config': 'discover',
  'sentinel|debug': 'discover',
  'sentinel|flushconfig': 'discover',
  'sentinel|get-master-addr-by-name': 'discover',
  'sentinel|get-primary-addr-by-name': 'discover',
  'sentinel|help': 'discover',
  'sentinel|info-cache': 'discover',
  'sentinel|is-master-down-by-addr': 'discover',
  'sentinel|is-primary-down-by-addr': 'discover',
  'sentinel|master': 'discover',
  'sentinel|masters': 'discover',
  'sentinel|myid': 'discover',
  'sentinel|pending-scripts': 'discover',
  'sentinel|primaries': 'discover',
  'sentinel|primary': 'discover',
  'sentinel|replicas': 'discover',
  'sentinel|reset': 'discover',
  'sentinel|sentinels': 'discover',
  'sentinel|simulate-failure': 'discover',
  'sentinel|slaves': 'discover',
  'client|pause': 'operate',
  'client|unpause': 'operate',
  'sentinel|failover': 'operate',
  'sentinel|monitor': 'operate',
  'sentinel|remove': 'operate',
  'sentinel|set': 'operate',
};

/**
 * By the name of the request in `rocketmq/wire/codes.ts`. An election that designates a master needs `operate`, and
 * `shareRates` needs `register` if it names a broker.
 */
export const ROCKETMQ_OPERATIONS = {
  getKvConfig: 'discover',
  getRouteInfoByTopic: 'discover',
  getBrokerClusterInfo: 'discover',
  getAllTopicListFromNameserver: 'discover',
  getKvListByNamespace: 'discover',
  getTopicsByCluster: 'discover',
  getSystemTopicListFromNs: 'discover',
  getUnitTopicList: 'discover',
  getHasUnitSubTopicList: 'discover',
  getHasUnitSubUnunitTopicList: 'discover',
  getNamesrvConfig: 'discover',
  getBrokerMemberGroup: 'discover',
  controllerGetReplicaInfo: 'discover',
  controllerGetMetadataInfo: 'discover',
  controllerGetSyncStateData: 'discover',
  getControllerConfig: 'discover',
  assignQueues: 'discover',
  shareRates: 'discover',
  getReplicationState: 'register',
  pulse: 'register',
  registerBroker: 'register',
  unregisterBroker: 'register',
  registerTopicInNamesrv: 'register',
  queryDataVersion: 'register',
  brokerHeartbeat: 'register',
  controllerAlterSyncStateSet: 'register',
  controllerElectMaster: 'register',
  controllerRegisterBroker: 'register',
  controllerGetNextBrokerId: 'register',
  controllerApplyBrokerId: 'register',
  putKvConfig: 'operate',
  deleteKvConfig: 'operate',
  wipeWritePermOfBroker: 'operate',
  addWritePermOfBroker: 'operate',
  deleteTopicInNamesrv: 'operate',
  updateNamesrvConfig: 'operate',
  updateControllerConfig: 'operate',
  cleanBrokerData: 'operate',
} as const satisfies Table;
