/** Replaces `src/brokers/kafka/client/library-source.ts`. The library is part of the bundle, and is still run only on first use. */
import type * as replaced from '../../src/brokers/kafka/client/library-source.ts';

export const KAFKA_PACKAGE: typeof replaced.KAFKA_PACKAGE = '@platformatic/kafka';

export const importKafka: typeof replaced.importKafka = () => import('@platformatic/kafka');
