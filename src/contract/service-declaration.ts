/** The section `service` of an application: rules for its Alibaba Sentinel clients, its callees, and its addresses. */
import { z } from 'zod';
import { APPLICATION_LIMITS, FLOW_BEHAVIOURS, LANES } from '../core/primitives/applications.ts';
import { addressSchema, nameSchema } from './scalars.ts';

const HOUR_MS = 3_600_000;
const resourceExpected =
  'the name of a resource: 1 to 200 characters on one line, without spaces at its ends';

export const resourceSchema = z
  .string()
  .regex(/^(?!\s)[^\p{Cc}]{1,200}(?<!\s)$/u, { error: resourceExpected });

/** Sentinel counts these times in seconds. */
const wholeSeconds = z
  .int()
  .min(1_000)
  .max(HOUR_MS)
  .multipleOf(1_000, { error: 'a whole number of seconds' });
const share = z.number().gt(0).max(1);

export const flowRuleSchema = z.strictObject({
  perSecond: z.number().min(0).max(1e9).meta({ description: 'the calls a second that each host lets pass' }),
  behaviour: z
    .enum(FLOW_BEHAVIOURS)
    .optional()
    .meta({ description: 'what happens to further calls; default: refuse' }),
  warmUpMs: wholeSeconds
    .optional()
    .meta({ description: 'the time from a third of the rate to all of it; default: 10 s' }),
  maxQueueingMs: z
    .int()
    .min(1)
    .max(60_000)
    .optional()
    .meta({ description: 'the longest wait of a call; default: 500 ms' }),
});
export type FlowRuleDeclaration = z.output<typeof flowRuleSchema>;

export const breakerSchema = z.strictObject({
  slowCallMs: z
    .int()
    .min(1)
    .max(HOUR_MS)
    .optional()
    .meta({ description: 'opens if too many calls take longer' }),
  slowShare: share.optional().meta({ description: 'how many slow calls are too many; default: 0.5' }),
  errorShare: share.optional().meta({ description: 'opens if more than this fraction of the calls fails' }),
  errors: z.int().min(1).optional().meta({ description: 'opens if more calls than this fail' }),
  minCalls: z
    .int32()
    .min(1)
    .optional()
    .meta({ description: 'fewer calls in a window open nothing; default: 5' }),
  windowMs: z
    .int()
    .min(100)
    .max(HOUR_MS)
    .optional()
    .meta({ description: 'calls are counted over this; default: 1 s' }),
  openForMs: wholeSeconds.optional().meta({ description: 'after this, one call is tried; default: 10 s' }),
});
export type BreakerDeclaration = z.output<typeof breakerSchema>;

export const serviceSchema = z.strictObject({
  flowRules: z.record(resourceSchema, flowRuleSchema).optional(),
  breakers: z.record(resourceSchema, breakerSchema).optional(),
  calls: z
    .record(nameSchema, resourceSchema)
    .refine((all) => Object.keys(all).length <= APPLICATION_LIMITS.rulesPerService, {
      error: `at most ${APPLICATION_LIMITS.rulesPerService} applications`,
    })
    .optional()
    .meta({ description: 'each application that this one calls, with the resource that guards these calls' }),
  lanes: z
    .partialRecord(
      z.enum(LANES),
      z.record(nameSchema, z.array(addressSchema).max(APPLICATION_LIMITS.addressesPerLaneAndIdc).readonly()),
    )
    .optional()
    .meta({ description: "the service's addresses, by lane and IDC" }),
});
