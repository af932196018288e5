/** The section `kafka`: how the nodes log in at Kafka clusters. */
import { z } from 'zod';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { clientTls, flag, name, secret } from '../config-values.ts';

const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const;

const login = z
  .strictObject({
    name: name.describe('The name that `pollux external-cluster set` gave the Kafka cluster.'),
    cluster: name
      .default(DEFAULT_CLUSTER)
      .describe(
        'The pollux cluster in which the Kafka cluster is declared: the `--cluster` that was given to `pollux external-cluster set`.',
      ),
    tls: z
      .strictObject(clientTls)
      .refine(
        ({ certificateFile, keyFile }) => (certificateFile === undefined) === (keyFile === undefined),
        'needs both certificateFile and keyFile, or neither',
      )
      .optional()
      .describe('With this section, the node connects to the Kafka brokers with TLS.'),
    sasl: z
      .strictObject({
        mechanism: z
          .enum(MECHANISMS)
          .describe('The SASL mechanism, like `sasl.mechanism` of a Kafka client.'),
        username: z.string().min(1).describe('The name of the Kafka user.'),
        password: secret.describe('The password of the user that `username` names.'),
      })
      .optional()
      .describe('With this section, the node logs in at the Kafka brokers with SASL.'),
    trustAddresses: flag(
      false,
      'If `true`, `sasl` is allowed without `tls`. The node then sends its login to any address that an operator declares for this cluster.',
    ),
  })
  .refine(
    ({ tls, sasl, trustAddresses }) => sasl === undefined || tls !== undefined || trustAddresses === true,
    {
      error: 'needs `tls`, so that only verified brokers get the login, or `trustAddresses: true`',
      path: ['sasl'],
    },
  );

export const kafkaSection = z.strictObject({
  clusters: z
    .array(login)
    .max(LIMITS.externalClusters)
    .describe(
      'The Kafka clusters that need TLS or a login. The node connects to a cluster that is not listed here in plain text, without a login.',
    ),
});
