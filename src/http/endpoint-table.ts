/** Finds the handler of each endpoint: the export of a file in `endpoints/` that has the endpoint's name. */

import { ENDPOINTS, type EndpointName } from '../contract/endpoints.ts';
import type { ServedEndpoint } from './endpoint.ts';
import * as adoption from './endpoints/adoption.ts';
import * as alerts from './endpoints/alerts.ts';
import * as allocation from './endpoints/allocation.ts';
import * as applicationRemoval from './endpoints/application-removal.ts';
import * as applications from './endpoints/applications.ts';
import * as backup from './endpoints/backup.ts';
import * as brokerSets from './endpoints/broker-sets.ts';
import * as checks from './endpoints/checks.ts';
import * as consumerGroups from './endpoints/consumer-groups.ts';
import * as details from './endpoints/details.ts';
import * as externalClusters from './endpoints/external-clusters.ts';
import * as flows from './endpoints/flows.ts';
import * as forcedFailover from './endpoints/forced-failover.ts';
import * as grants from './endpoints/grants.ts';
import * as groupAccess from './endpoints/group-access.ts';
import { groupChangeCheck } from './endpoints/group-change-check.ts';
import * as groups from './endpoints/groups.ts';
import * as heartbeat from './endpoints/heartbeat.ts';
import * as history from './endpoints/history.ts';
import * as inspection from './endpoints/inspection.ts';
import * as keyValues from './endpoints/key-values.ts';
import * as liftFence from './endpoints/lift-fence.ts';
import * as members from './endpoints/members.ts';
import * as messages from './endpoints/messages.ts';
import * as notifications from './endpoints/notifications.ts';
import * as passwords from './endpoints/passwords.ts';
import * as positions from './endpoints/positions.ts';
import * as protection from './endpoints/protection.ts';
import * as queueChanges from './endpoints/queue-changes.ts';
import * as readers from './endpoints/readers.ts';
import * as releases from './endpoints/releases.ts';
import * as reportExports from './endpoints/report-exports.ts';
import * as reposition from './endpoints/reposition.ts';
import * as requests from './endpoints/requests.ts';
import * as resume from './endpoints/resume.ts';
import * as rocketmqTopics from './endpoints/rocketmq-topics.ts';
import * as rotations from './endpoints/rotations.ts';
import * as schedules from './endpoints/schedules.ts';
import * as serverChanges from './endpoints/server-changes.ts';
import * as services from './endpoints/services.ts';
import * as sessions from './endpoints/sessions.ts';
import * as siteMoves from './endpoints/site-moves.ts';
import * as status from './endpoints/status.ts';
import * as stops from './endpoints/stops.ts';
import * as streams from './endpoints/streams.ts';
import * as tokens from './endpoints/tokens.ts';
import * as topics from './endpoints/topics.ts';
import * as upgrade from './endpoints/upgrade.ts';
import * as weeklyReport from './endpoints/weekly-report.ts';
import * as whatIf from './endpoints/what-if.ts';

/** These keep caches or open streams, so `listener.ts` registers them itself. */
const STATEFUL = ['route', 'events', 'alertEvents', 'pulse', 'pulseGroups'] as const satisfies EndpointName[];

type StatelessName = Exclude<EndpointName, (typeof STATEFUL)[number]>;

/** An endpoint without a handler fails to compile here. The files' other exports are never looked up. */
const HANDLERS: Readonly<Record<StatelessName, ServedEndpoint>> = {
  ...adoption,
  ...alerts,
  ...allocation,
  ...applicationRemoval,
  ...applications,
  ...backup,
  ...brokerSets,
  ...checks,
  ...consumerGroups,
  ...details,
  ...externalClusters,
  ...flows,
  ...forcedFailover,
  ...groupAccess,
  ...groups,
  ...heartbeat,
  ...history,
  ...inspection,
  ...keyValues,
  ...liftFence,
  ...members,
  ...messages,
  ...positions,
  ...grants,
  ...requests,
  ...notifications,
  ...passwords,
  ...protection,
  ...queueChanges,
  ...readers,
  ...releases,
  ...reportExports,
  ...reposition,
  ...resume,
  ...rocketmqTopics,
  ...rotations,
  ...schedules,
  ...serverChanges,
  groupChangeCheck,
  ...services,
  ...sessions,
  ...siteMoves,
  ...status,
  ...stops,
  ...streams,
  ...tokens,
  ...topics,
  ...upgrade,
  ...weeklyReport,
  ...whatIf,
};

export const SERVED_ENDPOINTS = Object.keys(ENDPOINTS)
  .filter((name): name is StatelessName => !STATEFUL.some((stateful) => stateful === name))
  .map((name) => [name, HANDLERS[name]] as const);
