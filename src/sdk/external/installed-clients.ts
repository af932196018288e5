/** Tells which kinds of external cluster this process has a client for. */
import { IS_KAFKA_BUILT_IN, KAFKA_PACKAGE } from '../../brokers/kafka/client/library-source.ts';
import { EXTERNAL_KINDS } from '../../core/primitives/broker-kinds.ts';
import { isInstalled } from '../optional-packages.ts';
import type { RouteCluster } from './port.ts';
import { ROCKETMQ_PACKAGE } from './rocketmq-client.ts';

/** Looks for the client where its loader would, so the answer also holds for a bundle that runs without `node_modules`. */
export function canLoadClient(kind: RouteCluster['kind']): boolean {
  switch (kind) {
    case 'kafka':
      return IS_KAFKA_BUILT_IN || isInstalled(KAFKA_PACKAGE);
    case 'rocketmq':
      return isInstalled(ROCKETMQ_PACKAGE);
  }
}

export const kindsWithoutClient = (): string[] => EXTERNAL_KINDS.filter((kind) => !canLoadClient(kind));
