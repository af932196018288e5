/**
 * Every endpoint of the contract with the function that serves it. Routes, events and live figures are not here: they keep
 * caches and open streams, so `listener.ts` registers them itself.
 */

import type { EndpointName } from '../contract/endpoints.ts';
import type { ServedEndpoint } from './endpoint.ts';
import { groupAdopt, sentinelMasters } from './endpoints/adoption.ts';
import { alertList } from './endpoints/alerts.ts';
import { allocateMany, allocation, allocationPlan } from './endpoints/allocation.ts';
import { applicationHandlers } from './endpoints/applications.ts';
import { backup, restore } from './endpoints/backup.ts';
import {
  brokerSetChange,
  brokerSetElect,
  brokerSetGet,
  brokerSetHistory,
  brokerSetHistoryGet,
  brokerSetList,
  topicNearList,
  topicNearSet,
} from './endpoints/broker-sets.ts';
import { checks } from './endpoints/checks.ts';
import { consumerGroupHandlers } from './endpoints/consumer-groups.ts';
import { externalClusterHandlers } from './endpoints/external-clusters.ts';
import { flowHandlers } from './endpoints/flows.ts';
import { failoverPlan, replicaRelease } from './endpoints/forced-failover.ts';
import { groupAccessSet } from './endpoints/group-access.ts';
import {
  failover,
  groupAcknowledge,
  groupAdd,
  groupAlign,
  groupChange,
  groupGet,
  groupList,
  groupRemove,
  groupTake,
  movePlan,
  replicaTake,
  switchover,
} from './endpoints/groups.ts';
import { heartbeat } from './endpoints/heartbeat.ts';
import { changeList, historyGet, historyList, tailGet } from './endpoints/history.ts';
import { inspectionHandlers } from './endpoints/inspection.ts';
import { keyValueGet, keyValueList, keyValueRemove, keyValueSet } from './endpoints/key-values.ts';
import { groupLiftFence } from './endpoints/lift-fence.ts';
import { memberAdd, memberList, memberRemove, memberReplace, memberUpdate } from './endpoints/members.ts';
import { messageHandlers } from './endpoints/messages.ts';
import { notificationHandlers } from './endpoints/notifications.ts';
import { passwordChange, passwordFinish, passwordList } from './endpoints/passwords.ts';
import { protectionHandlers } from './endpoints/protection.ts';
import { queueChangeHandlers } from './endpoints/queue-changes.ts';
import { readerAdd, readerList, readerRemove } from './endpoints/readers.ts';
import { releaseForget, releaseGet, releaseRetry, releaseToSentinels } from './endpoints/releases.ts';
import { repositionHandlers } from './endpoints/reposition.ts';
import { rocketmqTopicHandlers } from './endpoints/rocketmq-topics.ts';
import { rotationHandlers } from './endpoints/rotations.ts';
import { replicaAdd, replicaOrder } from './endpoints/server-changes.ts';
import { serviceHandlers } from './endpoints/services.ts';
import { sessionHandlers } from './endpoints/sessions.ts';
import {
  drillAbort,
  drillBegin,
  drillGet,
  drillList,
  returnRuleList,
  returnRuleRemove,
  returnRuleSet,
} from './endpoints/site-moves.ts';
import { nodes, status } from './endpoints/status.ts';
import { stopAdd, stopList, stopResume } from './endpoints/stops.ts';
import { streamHandlers } from './endpoints/streams.ts';
import { caller, tokenAdd, tokenList, tokenRevoke, tokenRotate } from './endpoints/tokens.ts';
import { topicAdd, topicChange, topicGet, topicList, topicRemove } from './endpoints/topics.ts';
import { upgrade, upgradeFinish } from './endpoints/upgrade.ts';
import { weeklyReportHandlers } from './endpoints/weekly-report.ts';
import { whatIfHandlers } from './endpoints/what-if.ts';

export const SERVED_ENDPOINTS: Readonly<
  Record<Exclude<EndpointName, 'route' | 'events' | 'alertEvents' | 'pulse' | 'pulseGroups'>, ServedEndpoint>
> = {
  status,
  alertList,
  nodes,
  stopList,
  stopAdd,
  stopResume,
  changeList,
  historyList,
  historyGet,
  tailGet,
  keyValueList,
  keyValueGet,
  keyValueSet,
  keyValueRemove,
  caller,
  tokenList,
  tokenAdd,
  tokenRotate,
  tokenRevoke,
  passwordList,
  passwordChange,
  passwordFinish,
  groupList,
  groupAdd,
  groupAlign,
  groupGet,
  groupChange,
  groupTake,
  replicaAdd,
  replicaOrder,
  replicaTake,
  groupAcknowledge,
  groupRemove,
  sentinelMasters,
  groupAdopt,
  failover,
  failoverPlan,
  replicaRelease,
  movePlan,
  switchover,
  heartbeat,
  readerList,
  readerAdd,
  readerRemove,
  drillList,
  drillGet,
  drillBegin,
  drillAbort,
  ...rotationHandlers,
  ...whatIfHandlers,
  ...rocketmqTopicHandlers,
  returnRuleList,
  returnRuleSet,
  returnRuleRemove,
  topicList,
  topicAdd,
  topicGet,
  topicRemove,
  topicChange,
  ...queueChangeHandlers,
  ...sessionHandlers,
  ...consumerGroupHandlers,
  ...repositionHandlers,
  ...streamHandlers,
  ...weeklyReportHandlers,
  ...inspectionHandlers,
  ...flowHandlers,
  ...messageHandlers,
  ...protectionHandlers,
  ...externalClusterHandlers,
  ...serviceHandlers,
  ...notificationHandlers,
  ...applicationHandlers,
  allocation,
  allocate: allocateMany,
  brokerSetList,
  brokerSetGet,
  brokerSetChange,
  brokerSetElect,
  brokerSetHistory,
  brokerSetHistoryGet,
  topicNearList,
  topicNearSet,
  allocationPlan,
  backup,
  restore,
  releaseGet,
  releaseRetry,
  releaseForget,
  releaseToSentinels,
  groupAccessSet,
  groupLiftFence,
  checks,
  upgrade,
  upgradeFinish,
  memberList,
  memberAdd,
  memberRemove,
  memberReplace,
  memberUpdate,
};
