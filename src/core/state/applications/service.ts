/** An application as a service: the rules for its Alibaba Sentinel clients, whom it calls, and its addresses. */
import { z } from 'zod';
import { FLOW_BEHAVIOURS, LANES } from '../../primitives/applications.ts';
import { groupKeySchema, type Replicated, textSchema } from '../state-parts.ts';

const amount = z.number().min(0);

/** `contract/services.ts` explains the fields. */
export const flowRuleSchema = z.strictObject({
  perSecond: amount,
  behaviour: z.enum(FLOW_BEHAVIOURS).optional(),
  warmUpMs: amount.optional(),
  maxQueueingMs: amount.optional(),
});
export type FlowRule = Replicated<typeof flowRuleSchema>;

export const breakerSchema = z.strictObject({
  slowCallMs: amount.optional(),
  slowShare: amount.optional(),
  errorShare: amount.optional(),
  errors: amount.optional(),
  minCalls: amount.optional(),
  windowMs: amount.optional(),
  openForMs: amount.optional(),
});
export type Breaker = Replicated<typeof breakerSchema>;

/** Null switches an alert off. An absent bound is that of the application's class. */
const serviceBoundsSchema = z.strictObject({
  breakerOpenMs: amount.nullable().optional(),
  callsBlockedMs: amount.nullable().optional(),
  blockedShare: amount.optional(),
  hostsUnreadableMs: amount.nullable().optional(),
});

export const serviceSchema = z.strictObject({
  flowRules: z.record(textSchema, flowRuleSchema).optional(),
  breakers: z.record(textSchema, breakerSchema).optional(),
  bounds: serviceBoundsSchema.optional(),
  calls: z.record(textSchema, textSchema).optional(),
  lanes: z.partialRecord(z.enum(LANES), z.record(textSchema, z.array(textSchema))).optional(),
});
export type Service = Replicated<typeof serviceSchema>;

export const serviceHostSchema = z.strictObject({
  /** `host:port` of the client's command port. */
  address: textSchema,
  /** `cluster/name`. */
  application: textSchema,
  /** The name of its machine or pod, by which a node notices that another process has got the address. */
  hostname: textSchema,
});
export type ServiceHost = Replicated<typeof serviceHostSchema>;

/** Unlike the address, this key changes when another service or machine takes the host's place. */
export const serviceHostKey = ({ address, application, hostname }: ServiceHost): string =>
  `${address} ${application} ${hostname}`;

/** The lane and the business line of a broker group or broker set. An empty business line serves all. */
export const laneRecordSchema = z.strictObject({
  group: groupKeySchema,
  lane: z.enum(LANES),
  businessLine: textSchema,
});
export type LaneRecord = Replicated<typeof laneRecordSchema>;
