/** The inspection: probe messages from each IDC, and the health of each broker group that carries topics. */
import { z } from 'zod';
import { BROKER_KINDS } from '../core/primitives/broker-kinds.ts';
import { type EndpointEntry, none, read } from './endpoint-shapes.ts';
import { countSchema, countText, knownNameSchema, millisecondsSchema, nameSchema } from './scalars.ts';

const ROWS = { usual: 500, most: 2_000 } as const;

const lightSchema = z.enum(['ok', 'slow', 'failed', 'unknown']);
const shareSchema = z.number().min(0).max(1).nullable();

const probeSchema = z.object({
  idc: z.string().meta({ description: 'The IDC of the node that sent the probe.' }),
  light: lightSchema.meta({
    description: 'The result of the probe. It is `unknown` if no probe was sent from this IDC recently.',
  }),
  tookMs: z
    .number()
    .nullable()
    .meta({ description: 'The time that it took to write the probe message and to read it back.' }),
  ageMs: millisecondsSchema.nullable(),
  error: z.string().nullable().meta({ description: 'The reason why `light` is `failed` or `unknown`.' }),
  isDryRun: z.boolean().meta({
    description:
      'True if the probe wrote no message, because a write would have made the snapshot of an idle master out of date.',
  }),
});

const rateSchema = z.object({
  perSecond: z
    .number()
    .nullable()
    .meta({ description: 'The rate in messages a second. It is null until two samples have been taken.' }),
  provenPerSecond: z.number().nullable().meta({
    description:
      'The proven capacity: the highest rate that was sustained for a minute while all probes were `ok`.',
  }),
  changePerMinute: z
    .number()
    .nullable()
    .meta({ description: 'The current value of `perSecond` minus its value a minute ago.' }),
});

const healthShape = {
  light: lightSchema.meta({
    description: 'The worst result among the probes. It is `unknown` only if every result is unknown.',
  }),
  brokers: z.object({ present: countSchema, expected: countSchema }),
  written: rateSchema,
  consumed: rateSchema,
  answerMs: z.object({ median: z.number(), worst: z.number() }).nullable().meta({
    description: 'The median and the longest duration of the successful probes in the last five minutes.',
  }),
  slowShare: shareSchema.meta({
    description:
      "On RocketMQ, the share of the master's writes in its last minute that took over 500 ms. On Redis, the share of probes that were slow.",
  }),
  memory: z
    .object({ usedBytes: countSchema, limitBytes: countSchema.nullable() })
    .nullable()
    .meta({ description: 'The memory use that the master reports, or null if it reports none.' }),
  disk: z.object({ usedBytes: countSchema.nullable(), usedShare: shareSchema }).nullable().meta({
    description:
      'On Redis, the size of the append-only file. On RocketMQ, how full the disk of the message store is.',
  }),
};

const groupSchema = z.object({
  cluster: knownNameSchema,
  group: knownNameSchema.meta({ description: 'The name of the broker group or broker set.' }),
  kind: z.enum(BROKER_KINDS),
  idc: z.string().nullable().meta({ description: "The IDC of the group's master." }),
  probes: z
    .array(probeSchema)
    .meta({ description: 'The last probe from each IDC. The list is empty if the group is not probed.' }),
  ...healthShape,
});

const answerSchema = z.object({
  probeEveryMs: millisecondsSchema
    .nullable()
    .meta({ description: 'The interval between probes, or null if probes are switched off.' }),
  clusters: z.array(z.object({ cluster: knownNameSchema, groups: countSchema, ...healthShape })).meta({
    description:
      'The health of each cluster. Counts, rates and bytes are summed over its groups. Lights, times and shares are the worst among its groups.',
  }),
  groups: z.array(groupSchema).meta({
    description: 'The health of each broker group or broker set, sorted by `light`, the worst first.',
  }),
  leftOff: countSchema.meta({
    description:
      'The number of groups that were left out because of `limit`. The figures in `clusters` still include them.',
  }),
});

export type InspectionAnswer = z.infer<typeof answerSchema>;

export const inspectionEndpoints = {
  inspectionGet: {
    ...read('read'),
    path: '/v1/inspection',
    summary:
      'Get the health of each broker group that carries topics, with the result of the last probe message from each IDC',
    parameters: none,
    query: z.strictObject({
      cluster: nameSchema.optional().meta({
        description: 'Limits the answer to this cluster. By default, the answer covers all clusters.',
      }),
      limit: countText(1, ROWS.most).default(ROWS.usual),
    }),
    answer: answerSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
