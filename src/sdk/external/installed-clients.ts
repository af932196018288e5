/** Tells which kinds of external cluster this process has a client for. */
import { IS_KAFKA_BUILT_IN, KAFKA_PACKAGE } from '../../brokers/kafka/client/library-source.ts';
import { isInstalled } from '../optional-packages.ts';
import type { RouteCluster } from './port.ts';
import { ROCKETMQ_PACKAGE } from './rocketmq-client.ts';

const LOOKUPS: Readonly<Record<RouteCluster['kind'], () => boolean>> = {
  kafka: () => IS_KAFKA_BUILT_IN || isInstalled(KAFKA_PACKAGE),
  rocketmq: () => isInstalled(ROCKETMQ_PACKAGE),
};

/** Looks for the client where its loader would, so the answer also holds for a bundle that runs without `node_modules`. */
export const canLoadClient = (kind: RouteCluster['kind']): boolean => LOOKUPS[kind]();
