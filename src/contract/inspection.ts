/** The inspection: probe messages from each IDC, and the health of each broker group that carries topics. */
import { z } from 'zod';
import { BROKER_KINDS } from '../core/primitives/broker-kinds.ts';
import { type EndpointEntry, none, read } from './endpoint-shapes.ts';
import { countSchema, countText, knownNameSchema, millisecondsSchema, nameSchema } from './scalars.ts';

const ROWS = { usual: 500, most: 2_000 } as const;

const lightSchema = z.enum(['ok', 'slow', 'failed', 'unknown']);
const shareSchema = z.number().min(0).max(1).nullable();

const probeSchema = z.object({
  idc: z.string().meta({ description: 'the IDC of the node that sent the probe' }),
  light: lightSchema.meta({ description: '`unknown` if no recent probe was sent from this IDC' }),
  tookMs: z.number().nullable().meta({ description: 'the time to write the message and to read it back' }),
  ageMs: millisecondsSchema.nullable(),
  error: z.string().nullable().meta({ description: 'why the light is `failed` or `unknown`' }),
  isDryRun: z
    .boolean()
    .meta({ description: 'no message was written, because it would outdate the snapshot of an idle master' }),
});

const rateSchema = z.object({
  perSecond: z.number().nullable().meta({ description: 'messages; null until two samples are known' }),
  provenPerSecond: z.number().nullable().meta({
    description:
      'the proven capacity: the highest rate that was sustained for a minute while all probes were `ok`',
  }),
  changePerMinute: z.number().nullable().meta({ description: '`perSecond` minus its value a minute ago' }),
});

const healthShape = {
  light: lightSchema.meta({ description: 'the worst light of the probes; `unknown` only if all are' }),
  brokers: z.object({ present: countSchema, expected: countSchema }),
  written: rateSchema,
  consumed: rateSchema,
  answerMs: z
    .object({ median: z.number(), worst: z.number() })
    .nullable()
    .meta({ description: 'the times of the successful probes of the last five minutes' }),
  slowShare: shareSchema.meta({
    description:
      "RocketMQ: the share of the master's writes over 500 ms in its last minute. Redis: of slow probes",
  }),
  memory: z
    .object({ usedBytes: countSchema, limitBytes: countSchema.nullable() })
    .nullable()
    .meta({ description: 'as the master reports it; null if it reports none' }),
  disk: z
    .object({ usedBytes: countSchema.nullable(), usedShare: shareSchema })
    .nullable()
    .meta({ description: "Redis: the append-only file's size. RocketMQ: how full the store's disk is" }),
};

const groupSchema = z.object({
  cluster: knownNameSchema,
  group: knownNameSchema.meta({ description: 'the broker group or broker set' }),
  kind: z.enum(BROKER_KINDS),
  idc: z.string().nullable().meta({ description: "the master's IDC" }),
  probes: z.array(probeSchema).meta({ description: 'one for each IDC; empty if the group is not probed' }),
  ...healthShape,
});

const answerSchema = z.object({
  probeEveryMs: millisecondsSchema.nullable().meta({ description: 'null if probes are switched off' }),
  clusters: z.array(z.object({ cluster: knownNameSchema, groups: countSchema, ...healthShape })).meta({
    description: 'counts, rates and bytes are sums; lights, times and shares are the worst of a group',
  }),
  groups: z.array(groupSchema).meta({ description: 'the worst light first' }),
  leftOff: countSchema.meta({ description: 'the groups beyond `limit`; the clusters include them' }),
});

export type InspectionAnswer = z.infer<typeof answerSchema>;

export const inspectionEndpoints = {
  inspectionGet: {
    ...read('read'),
    path: '/v1/inspection',
    summary: 'The last probe message from each IDC, and the health of each broker group that carries topics',
    parameters: none,
    query: z.strictObject({
      cluster: nameSchema.optional().meta({ description: 'all clusters if omitted' }),
      limit: countText(1, ROWS.most).default(ROWS.usual),
    }),
    answer: answerSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
