/** Request codes in use. 904 goes to name servers, and with more fields to controllers. */
export const REQUEST = {
  putKvConfig: 100,
  getKvConfig: 101,
  deleteKvConfig: 102,
  registerBroker: 103,
  unregisterBroker: 104,
  getRouteInfoByTopic: 105,
  getBrokerClusterInfo: 106,
  wipeWritePermOfBroker: 205,
  getAllTopicListFromNameserver: 206,
  deleteTopicInNamesrv: 216,
  registerTopicInNamesrv: 217,
  getKvListByNamespace: 219,
  getTopicsByCluster: 224,
  getSystemTopicListFromNs: 304,
  getUnitTopicList: 311,
  getHasUnitSubTopicList: 312,
  getHasUnitSubUnunitTopicList: 313,
  updateNamesrvConfig: 318,
  getNamesrvConfig: 319,
  queryDataVersion: 322,
  addWritePermOfBroker: 327,
  getBrokerMemberGroup: 901,
  brokerHeartbeat: 904,
  /** Name server to broker, one-way; only where slaves act as masters. */
  notifyMinBrokerIdChange: 905,
  /** Sent to a slave, with its master's replication address. */
  exchangeBrokerHaInfo: 906,
  /** To a broker. */
  getBrokerHaStatus: 907,
  controllerAlterSyncStateSet: 1001,
  controllerElectMaster: 1002,
  controllerRegisterBroker: 1003,
  controllerGetReplicaInfo: 1004,
  controllerGetMetadataInfo: 1005,
  controllerGetSyncStateData: 1006,
  /** To a broker. */
  getBrokerEpochCache: 1007,
  /** Controller to broker. */
  notifyBrokerRoleChanged: 1008,
  updateControllerConfig: 1009,
  getControllerConfig: 1010,
  cleanBrokerData: 1011,
  controllerGetNextBrokerId: 1012,
  controllerApplyBrokerId: 1013,
  /** The request codes that pollux adds. Its jars send them. */
  assignQueues: 29_001,
  shareRates: 29_002,
  getReplicationState: 29_003,
  pulse: 29_004,
} as const;

/** Requests of the governance worker to brokers. */
export const ADMIN_REQUEST = {
  queryMessage: 12,
  updateConsumerOffset: 15,
  updateTopic: 17,
  getAllTopics: 21,
  updateBrokerConfig: 25,
  getBrokerConfig: 26,
  getRuntimeInfo: 28,
  searchOffset: 29,
  getMaxOffset: 30,
  getMinOffset: 31,
  getOldestStoreTime: 32,
  viewMessage: 33,
  getAllConsumerOffsets: 43,
  getAllDelayOffsets: 45,
  getTimerCheckpoint: 60,
  getTimerMetrics: 61,
  updateGroup: 200,
  getAllGroups: 201,
  getTopicStats: 202,
  getConsumerConnections: 203,
  getConsumeStats: 208,
  deleteTopic: 215,
  resetOffset: 222,
  getGroupsOfTopic: 300,
  getConsumeTimeSpans: 303,
  /** The broker passes it on to one consumer. */
  getConsumerRunningInfo: 307,
  sendMessage: 310,
  queryConsumeQueue: 321,
  getAllProducers: 328,
  getAllRequestModes: 402,
  listUsers: 3005,
  listAcls: 3010,
  getBrokerEpochCache: REQUEST.getBrokerEpochCache,
} as const;

export type RequestCode = (typeof REQUEST)[keyof typeof REQUEST];
export type AdminRequestCode = (typeof ADMIN_REQUEST)[keyof typeof ADMIN_REQUEST];

/** Response codes that the listener sends or that brokers answer with. */
export const RESPONSE = {
  success: 0,
  /** An exception, a disabled function or a bad checksum. */
  systemError: 1,
  /** No room for more requests; producers try another server. */
  systemBusy: 2,
  requestCodeNotSupported: 3,
  /** The write is stored, but not on as many slaves as required in time. */
  flushSlaveTimeout: 12,
  serviceNotAvailable: 14,
  noPermission: 16,
  topicNotExist: 17,
  queryNotFound: 22,
  consumerNotOnline: 206,
  /** The server shuts down; only for peers above release 5.3.1. */
  goAway: 1500,
  controllerFencedMasterEpoch: 2000,
  controllerFencedSyncStateSetEpoch: 2001,
  controllerInvalidMaster: 2002,
  controllerInvalidReplicas: 2003,
  controllerMasterNotAvailable: 2004,
  controllerInvalidRequest: 2005,
  controllerBrokerNotAlive: 2006,
  controllerNotLeader: 2007,
  controllerBrokerMetadataNotExist: 2008,
  controllerInvalidCleanBrokerMetadata: 2009,
  /** The controller knows no id for the broker, which then applies for one. */
  controllerBrokerNeedToBeRegistered: 2010,
  /** Counts as success: the broker that was asked for is already master. */
  controllerMasterStillExist: 2011,
  controllerElectMasterFailed: 2012,
  controllerAlterSyncStateSetFailed: 2013,
  controllerBrokerIdInvalid: 2014,
  controllerInternalError: 2015,
  brokerLiveInfoNotExists: 2016,
} as const;

export type ResponseCode = (typeof RESPONSE)[keyof typeof RESPONSE];
