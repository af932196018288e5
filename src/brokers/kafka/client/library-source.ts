/** Where the Kafka library comes from. In `pollux-client`, `deploy/client/library-source.ts` replaces this file. */
export const KAFKA_PACKAGE = '@platformatic/kafka';

/** A bundler does not follow a name in a variable. Otherwise applications that use no Kafka would need the package too. */
export const importKafka = (name = KAFKA_PACKAGE): Promise<typeof import('@platformatic/kafka')> =>
  import(name);
