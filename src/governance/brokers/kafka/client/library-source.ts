/** Where the Kafka library comes from. In `pollux-client`, `deploy/client/library-source.ts` replaces this file. */
import { CLIENT_PACKAGES } from '../../../../core/primitives/broker-kinds.ts';

export const IS_KAFKA_BUILT_IN: boolean = false;

/** A bundler does not follow a name in a variable. Otherwise applications that use no Kafka would need the package too. */
export const importKafka = (name = CLIENT_PACKAGES.kafka): Promise<typeof import('@platformatic/kafka')> =>
  import(name);
