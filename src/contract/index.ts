/**
 * `pollux/contract`: the HTTP interface as schemas and types. Everything exported here is public and must stay
 * compatible. A schema is found by its endpoint, such as `ENDPOINTS.status.answer`.
 */
export { REFUSAL_MEANINGS, type RefusalCode } from '../core/primitives/refusal.ts';
export type { AdoptionAnswer, AdoptionPlanAnswer, AdoptionRequest } from './adoption.ts';
export type { AlertAnswer, AlertEventAnswer } from './alerts.ts';
export type { AllocationAnswer } from './allocation.ts';
export type { AllocationPlanAnswer } from './allocation-plan.ts';
export type { BrokerSetRecordAnswer } from './broker-set-history.ts';
export type { BrokerSetDetail, BrokerSetSummary } from './broker-sets.ts';
export type { ConsumerGroupAnswer } from './consumer-groups.ts';
export type { DrillReport } from './drill-reports.ts';
export type { DrillDetail, DrillPlanAnswer, DrillRequest, DrillSummary, IdcAnswer } from './drills.ts';
export {
  type AnswerOf,
  type BodyInputOf,
  ENDPOINTS,
  type Endpoint,
  type EndpointName,
  type ParametersOf,
  type QueryInputOf,
} from './endpoints.ts';
export { type ErrorAnswer, errorAnswerSchema } from './errors.ts';
export type { TierEventAnswer } from './events.ts';
export type { GroupDeclarationRequest, GroupDetail, GroupPlanAnswer, GroupSummary } from './groups.ts';
export type { HeartbeatAnswer } from './heartbeat.ts';
export type { HistoryRecordAnswer } from './history.ts';
export type { MemberAnswer, MemberChangeAnswer } from './members.ts';
export type { PulseEvent, PulseFrame, PulseGroup } from './pulse.ts';
export type { RotationPlanAnswer, RotationRequest } from './rotations.ts';
export type { RouteAnswer, RouteGroup } from './routes.ts';
export type { Committed, Revision } from './scalars.ts';
export type { ClientListAnswer, StreamPlanAnswer } from './sessions.ts';
export type { NodeAnswer, StatusAnswer } from './status.ts';
export type { StopAnswer } from './stops.ts';
export type { BacklogAnswer, DeadLetterAnswer } from './streams.ts';
export type { TailAnswer } from './tails.ts';
export type { TopicAnswer, TopicDeclaration } from './topics.ts';
export type { UpgradeAnswer } from './upgrade.ts';
export type { WhatIfAnswer } from './what-if.ts';
