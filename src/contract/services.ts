/** Services: their addresses for a caller, the traffic of their Alibaba Sentinel clients, and changes of their rules. */
import { z } from 'zod';
import { LANES } from '../core/primitives/applications.ts';
import { type EndpointEntry, read, write } from './endpoint-shapes.ts';
import {
  addressSchema,
  clusterQuerySchema,
  committedSchema,
  countSchema,
  knownNameSchema,
  millisecondsSchema,
  nameSchema,
  wallMsSchema,
} from './scalars.ts';
import { breakerSchema, flowRuleSchema, resourceSchema } from './service-declaration.ts';

const callsShape = {
  passed: countSchema,
  blocked: countSchema,
  failed: countSchema,
  slow: countSchema.meta({
    description: "the calls of seconds whose mean time was above the breaker's slowCallMs, or 800 ms",
  }),
};

const trafficSchema = z.object({
  windowMs: millisecondsSchema,
  hosts: z.array(
    z.object({
      address: z.string(),
      hostname: z.string(),
      state: z
        .enum(['current', 'outdated', 'unreachable'])
        .meta({ description: '`outdated`: it has other rules' }),
      problem: z.string().nullable(),
    }),
  ),
  /** The sums over the window, for each resource and host, the busiest first. */
  rows: z.array(z.object({ resource: z.string(), address: z.string(), ...callsShape })),
  leftOff: countSchema,
  plot: z
    .object({
      resource: z.string(),
      limitPerSecond: z
        .number()
        .nullable()
        .meta({ description: 'the flow rule, times the hosts that are plotted' }),
      seconds: z.array(z.object({ wallMs: wallMsSchema, ...callsShape })),
    })
    .nullable(),
});
export type ServiceTrafficAnswer = z.infer<typeof trafficSchema>;

const parameters = z.strictObject({ application: nameSchema });

export const serviceEndpoints = {
  serviceGet: {
    ...read('discover'),
    parameters,
    path: '/v1/services/:application',
    summary: "A service's addresses in the caller's lane, nearest first",
    query: clusterQuerySchema.extend({
      caller: nameSchema
        .optional()
        .meta({ description: "the calling application; default: the one of the token's scope" }),
      idc: nameSchema.optional().meta({ description: "default: by the caller's address" }),
    }),
    answer: z.object({
      lane: z.enum(LANES),
      idc: knownNameSchema.nullable(),
      addresses: z.array(z.object({ address: z.string(), idc: knownNameSchema })),
    }),
  },
  serviceTraffic: {
    ...read('read'),
    parameters,
    path: '/v1/services/:application/traffic',
    summary: "The hosts of a service, whether they have its rules, and their last two minutes' calls",
    query: clusterQuerySchema.extend({ resource: resourceSchema.optional(), host: addressSchema.optional() }),
    answer: trafficSchema,
  },
  serviceRulesSet: {
    ...write('own'),
    parameters,
    method: 'PATCH',
    path: '/v1/services/:application/rules',
    summary: 'Set the flow rules or breakers of some resources; null removes one',
    query: clusterQuerySchema,
    body: z.strictObject({
      flowRules: z.record(resourceSchema, flowRuleSchema.nullable()).default({}),
      breakers: z.record(resourceSchema, breakerSchema.nullable()).default({}),
    }),
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
