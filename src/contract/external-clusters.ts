/** Kafka clusters and RocketMQ's gRPC proxies, through which the SDK reaches topics on those brokers. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { type EndpointEntry, ofCluster, read, remove, write } from './endpoint-shapes.ts';
import {
  addressSchema,
  brokerNameSchema,
  clusterQuerySchema,
  committedSchema,
  countSchema,
  knownNameSchema,
  nameSchema,
} from './scalars.ts';

const kindSchema = z.enum(['kafka', 'rocketmq']);

const declarationSchema = z
  .strictObject({
    name: nameSchema,
    kind: kindSchema,
    brokerSet: brokerNameSchema.optional().meta({
      description:
        'Only for RocketMQ. This broker set stores the topics whose queues are declared on the external cluster.',
    }),
    addresses: z
      .array(z.strictObject({ idc: nameSchema, address: addressSchema }))
      .min(1)
      .max(LIMITS.addressesPerExternalCluster)
      .meta({ description: "The addresses of Kafka's bootstrap brokers, or of RocketMQ's gRPC proxies." }),
  })
  .refine(({ kind, brokerSet }) => kind === 'rocketmq' || brokerSet === undefined, {
    error: 'no broker set for Kafka',
    path: ['brokerSet'],
  });

const answerSchema = z.object({
  name: knownNameSchema,
  kind: kindSchema,
  brokerSet: knownNameSchema.nullable(),
  addresses: z.array(z.object({ idc: knownNameSchema, address: z.string() })),
  topics: countSchema,
  problems: z.array(z.string()).meta({
    description:
      "The cluster's problems: addresses that do not answer this node, and partitions that lack replicas.",
  }),
});

export const externalClusterEndpoints = {
  externalClusterList: {
    ...read('read'),
    ...ofCluster,
    path: '/v1/external-clusters',
    summary: 'List the external clusters, each with its problems',
    answer: z.object({ externalClusters: z.array(answerSchema) }),
  },
  externalClusterSet: {
    ...write('operate'),
    ...ofCluster,
    path: '/v1/external-clusters',
    summary: 'Declare an external cluster, or replace its addresses',
    body: declarationSchema,
    answer: committedSchema,
  },
  externalClusterRemove: {
    ...remove('operate'),
    path: '/v1/external-clusters/:name',
    summary: 'Remove the declaration of an external cluster that no topic uses',
    parameters: z.strictObject({ name: nameSchema }),
    query: clusterQuerySchema,
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
