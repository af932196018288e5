import type { ProducerOptions } from '../sdk/producer.ts';
import type { RouteClientOptions } from '../sdk/route-client.ts';

/** The options with which the archiver's consumer, and the producer of a replay, reach the nodes and the brokers. */
export type SdkAccess = RouteClientOptions & Pick<ProducerOptions, 'password' | 'tls' | 'kafka' | 'rocketmq'>;
