/** Replaces `src/governance/brokers/kafka/client/library-source.ts`. The library is part of the bundle, and is still run only on first use. */
import type * as replaced from '../../src/governance/brokers/kafka/client/library-source.ts';

export const IS_KAFKA_BUILT_IN: typeof replaced.IS_KAFKA_BUILT_IN = true;

export const importKafka: typeof replaced.importKafka = () => import('@platformatic/kafka');
