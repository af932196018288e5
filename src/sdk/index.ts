/// <reference types="node" preserve="true" />
/**
 * `pollux`: send, receive and look up routes. Everything exported here is public and must stay compatible.
 *
 * `pollux/admin` is admin-client.ts, and `pollux/contract` is ../contract/index.ts.
 */

export type { AllocationAnswer } from '../contract/allocation.ts';
export type { RouteAnswer, RouteGroup } from '../contract/routes.ts';
export type { Refusal, RefusalCode, Result } from '../core/primitives/refusal.ts';
export type { KafkaRecord } from '../governance/brokers/kafka/client/records.ts';
export { Consumer } from './consumer.ts';
export type { BatchHandler, Delivery, Handler, StartFrom } from './consuming/delivery.ts';
export type { LoopDelivery } from './consuming/message-loop.ts';
export type { ConsumerInit, ConsumerOptions } from './consuming/options.ts';
export type { ExternalOptions } from './external/port.ts';
export type { NodeAccess } from './node-http.ts';
export {
  type BodyOf,
  Producer,
  type ProducerOptions,
  type SendOptions,
  type SendOutcome,
  type TopicSchemas,
} from './producer.ts';
export { type Member, RouteClient, type RouteClientOptions } from './route-client.ts';
export type { SdkEvent, SdkListener } from './sdk-event.ts';
export type { OutgoingMessage, ReceivedMessage, TraceContext } from './stream-message.ts';
export { testDelivery } from './test-delivery.ts';
export type { UnknownReason } from './write-channel.ts';
