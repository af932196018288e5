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
  perSecond: z
    .number()
    .min(0)
    .max(1e9)
    .describe('The number of calls a second that each host lets pass. Every flow rule needs this setting.'),
  behaviour: z
    .enum(FLOW_BEHAVIOURS)
    .optional()
    .describe(
      '`refuse`, the default, refuses the calls beyond the rate. `warmUp` also raises the rate gradually after a quiet time. `queue` lets calls wait for their turn, and `warmUpAndQueue` does both.',
    ),
  warmUpMs: wholeSeconds
    .optional()
    .describe(
      'With a behaviour that warms up, the allowed rate rises from a third of `perSecond` to all of it in this time. The default is 10 s.',
    ),
  maxQueueingMs: z
    .int()
    .min(1)
    .max(60_000)
    .optional()
    .describe('With a behaviour that queues, a call waits at most this long. The default is 500 ms.'),
});
export type FlowRuleDeclaration = z.output<typeof flowRuleSchema>;

export const breakerSchema = z.strictObject({
  slowCallMs: z
    .int()
    .min(1)
    .max(HOUR_MS)
    .optional()
    .describe(
      'A call that takes longer than this counts as slow, and the breaker opens if too many calls are slow.',
    ),
  slowShare: share
    .optional()
    .describe('The fraction of slow calls above which the breaker opens. The default is 0.5.'),
  errorShare: share
    .optional()
    .describe('The breaker opens if more than this fraction of the calls in a window fails.'),
  errors: z
    .int()
    .min(1)
    .optional()
    .describe('The breaker opens if more than this number of calls in a window fail.'),
  minCalls: z
    .int32()
    .min(1)
    .optional()
    .describe('The breaker stays closed if a window has fewer calls than this. The default is 5.'),
  windowMs: z
    .int()
    .min(100)
    .max(HOUR_MS)
    .optional()
    .describe('The length of the window in which calls are counted. The default is 1 s.'),
  openForMs: wholeSeconds
    .optional()
    .describe('How long the breaker stays open before it lets one trial call pass. The default is 10 s.'),
});
export type BreakerDeclaration = z.output<typeof breakerSchema>;

const timeBound = (description: string) => z.number().min(0).nullable().optional().meta({ description });

/** Null switches an alert off. */
const serviceBoundsSchema = z.strictObject({
  breakerOpenMs: timeBound('The longest time for which a breaker may stay open, or keep opening.'),
  callsBlockedMs: timeBound(
    "The longest time for which more than `blockedShare` of a resource's calls may be blocked.",
  ),
  blockedShare: z
    .number()
    .min(0)
    .lt(1)
    .optional()
    .describe("The fraction of a resource's calls that may be blocked without an alert. The default is 0.1."),
  hostsUnreadableMs: timeBound(
    "The longest time for which the leader may be unable to read the service's hosts.",
  ),
});

export const serviceSchema = z.strictObject({
  flowRules: z
    .record(resourceSchema, flowRuleSchema)
    .optional()
    .describe('The rate limit of each resource, by the name that the resource has in Sentinel.'),
  breakers: z
    .record(resourceSchema, breakerSchema)
    .optional()
    .describe(
      'The circuit breaker of each resource. A breaker needs one of `slowCall`, `errorShare` and `errors`.',
    ),
  bounds: serviceBoundsSchema
    .optional()
    .describe(
      "The thresholds beyond which the owner is alerted about the service. An omitted time is that of the application's class.",
    ),
  calls: z
    .record(nameSchema, resourceSchema)
    .refine((all) => Object.keys(all).length <= APPLICATION_LIMITS.rulesPerService, {
      error: `at most ${APPLICATION_LIMITS.rulesPerService} applications`,
    })
    .optional()
    .describe(
      'Each application that this service calls, with the name of the resource that guards these calls.',
    ),
  lanes: z
    .partialRecord(
      z.enum(LANES),
      z.record(nameSchema, z.array(addressSchema).max(APPLICATION_LIMITS.addressesPerLaneAndIdc).readonly()),
    )
    .optional()
    .describe(
      "The service's addresses, by lane (`stable` or `standalone`) and then by IDC. Callers of class S1 and S2 get the lane `stable`.",
    ),
});
