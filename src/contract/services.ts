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
    description:
      "The number of slow calls. All calls of one second count as slow if their mean duration exceeded the breaker's `slowCallMs`, or 800 ms if that is not set.",
  }),
};

const trafficSchema = z.object({
  windowMs: millisecondsSchema,
  hosts: z.array(
    z.object({
      address: z.string(),
      hostname: z.string(),
      state: z.enum(['current', 'outdated', 'unreachable']).meta({
        description:
          "The state of the host. `outdated` means that the host's rules differ from the declared rules.",
      }),
      problem: z.string().nullable(),
    }),
  ),
  unusedResources: z.array(z.string()).optional().meta({
    description:
      'The resources that have a rule, and that no host has seen since its start. Hosts that cannot be read do not count.',
  }),
  /** The sums over the window, for each resource and host, the busiest first. */
  rows: z.array(z.object({ resource: z.string(), address: z.string(), ...callsShape })),
  leftOff: countSchema,
  plot: z
    .object({
      resource: z.string(),
      limitPerSecond: z.number().nullable().meta({
        description: "The limit of the resource's flow rule, multiplied by the number of hosts in the plot.",
      }),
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
    summary: "Get a service's addresses in the caller's lane, nearest first",
    query: clusterQuerySchema.extend({
      caller: nameSchema.optional().meta({
        description: "The calling application. The default is the application in the token's scope.",
      }),
      idc: nameSchema
        .optional()
        .meta({ description: "The caller's IDC. By default, it is derived from the caller's address." }),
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
    summary:
      'List the hosts of a service, whether each has the declared rules, and their calls in the last two minutes',
    query: clusterQuerySchema.extend({ resource: resourceSchema.optional(), host: addressSchema.optional() }),
    answer: trafficSchema,
  },
  serviceRulesSet: {
    ...write('own'),
    parameters,
    method: 'PATCH',
    path: '/v1/services/:application/rules',
    summary:
      'Set the flow rules or circuit breakers of some resources of a service. A null value removes the rule or breaker',
    query: clusterQuerySchema,
    body: z.strictObject({
      flowRules: z.record(resourceSchema, flowRuleSchema.nullable()).default({}),
      breakers: z.record(resourceSchema, breakerSchema.nullable()).default({}),
    }),
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
