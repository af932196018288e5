/** Endpoints that list the masters of real Sentinels, and take such a master over as a broker group. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointEntry, ofCluster, write } from './endpoint-shapes.ts';
import { groupDeclarationSchema, groupPlanSchema } from './groups.ts';
import {
  addressSchema,
  committedSchema,
  countSchema,
  knownNameSchema,
  nameSchema,
  onShortageSchema,
  writePolicySchema,
} from './scalars.ts';

const sentinelMastersRequestSchema = z.strictObject({
  /** The address of one of the Sentinels. */
  sentinel: addressSchema,
  /** Only `tls` is used here. */
  access: groupDeclarationSchema.shape.access,
});

const sentinelMastersAnswerSchema = z.object({
  masters: z.array(z.string()),
  /** The number of further masters that did not fit into `masters`. */
  leftOff: countSchema,
});

const masterExpected = `a name of 1 to ${LIMITS.sentinelNameCharacters} visible characters in UTF-8`;
const masterNameSchema = z
  .string({ error: masterExpected })
  .refine((name) => /^[^\p{C}\ufffd]+$/u.test(name) && name.length <= LIMITS.sentinelNameCharacters, {
    error: masterExpected,
  })
  .meta({ description: masterExpected });

/**
 * Documents a field's default without applying it. The default counts only if neither the Sentinels nor a watch-only
 * group supply a value.
 */
const ifGiven = <Schema extends z.ZodType>(field: z.ZodDefault<Schema>) =>
  field.unwrap().optional().meta({ default: field.def.defaultValue });

const declared = groupDeclarationSchema.shape;

/** A group declaration without the servers, which are read from the Sentinels. */
const adoptionRequestSchema = groupDeclarationSchema
  .omit({ name: true, kind: true, replicas: true, preferredMaster: true })
  .extend({
    /** One of the Sentinels that watch the master; the others are found through it. */
    sentinel: addressSchema,
    /** The master's name at the Sentinels. Clients keep asking for this name. */
    master: masterNameSchema,
    /** The name of the group. Default: the master's name, without the characters that a group name cannot have. */
    name: nameSchema.optional(),
    policy: ifGiven(declared.policy),
    onShortage: ifGiven(declared.onShortage),
    timeFenceSeconds: ifGiven(declared.timeFenceSeconds),
    detectionMs: ifGiven(declared.detectionMs),
    cooldownMs: ifGiven(declared.cooldownMs),
    owner: ifGiven(declared.owner),
    /** The IDC of each server, keyed by `host:port` or by host. It overrides the nodes' address ranges. */
    sites: z
      .record(z.string().min(1).max(300), nameSchema)
      .refine((sites) => Object.keys(sites).length <= LIMITS.serversPlaced, {
        error: `at most ${LIMITS.serversPlaced} entries`,
      })
      .meta({ maxProperties: LIMITS.serversPlaced })
      .default({}),
  });

const adoptionSchema = z.object({
  group: knownNameSchema,
  /** The name under which clients ask the Sentinel listener for this group. */
  masterName: z.string(),
  /** Each setting of the Sentinels, and what pollux turns it into. */
  settings: z.array(
    z.object({
      name: z.string(),
      /** The values that the Sentinels report for the setting: several if they disagree, none if none reports it. */
      values: z.array(z.object({ value: z.string(), sentinels: z.array(z.string()) })),
      becomes: z.string(),
    }),
  ),
  policy: writePolicySchema,
  onShortage: onShortageSchema,
  /** The address of the current master. */
  master: z.string(),
  servers: z.array(
    z.object({
      replica: knownNameSchema,
      address: z.string(),
      site: knownNameSchema,
      /** Where `site` comes from: the request, an address range, or an earlier declaration. */
      placedBy: z.enum(['site', 'addressRange', 'declared']),
    }),
  ),
  sentinels: z.array(
    z.object({
      address: z.string(),
      id: z.string(),
      /** The commands that pollux sends to this Sentinel; empty for a watch-only group. */
      told: z.array(z.string()),
      /** The commands that make this Sentinel watch the master again. Passwords have to be set there by hand. */
      putBack: z.array(z.string()),
    }),
  ),
  findings: z.array(
    z.object({
      code: z.string(),
      message: z.string(),
      /**
       * What the finding rules out. `takeover`: pollux cannot manage the group, but the group can still be added as
       * watch-only.
       */
      forbids: z.enum(['nothing', 'takeover', 'everything']),
    }),
  ),
});

/** The answer is a `plan` if the request has `plan: true`. Otherwise it confirms the committed adoption. */
const adoptionAnswerSchema = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('plan'),
    adoption: adoptionSchema,
    fit: z.boolean(),
    /** The changes that pollux would make on the Redis servers; null if no server is to be changed. */
    plan: groupPlanSchema.nullable(),
  }),
  committedSchema.extend({ adoption: adoptionSchema }),
]);

export type AdoptionRequest = z.input<typeof adoptionRequestSchema>;
export type AdoptionAnswer = z.infer<typeof adoptionSchema>;
export type AdoptionPlanAnswer = Extract<z.infer<typeof adoptionAnswerSchema>, { kind: 'plan' }>;

/** The endpoints that list and adopt the masters of existing Redis Sentinels. */
export const adoptionEndpoints = {
  /** Changes nothing, but needs a token because it makes the node connect to an address from the request. */
  sentinelMasters: {
    ...write('operate'),
    ...bare,
    changes: false,
    path: '/v1/sentinels/masters',
    summary: 'List the names of the masters that a real Sentinel watches',
    body: sentinelMastersRequestSchema,
    answer: sentinelMastersAnswerSchema,
  },
  groupAdopt: {
    ...write('operate'),
    ...ofCluster,
    path: '/v1/sentinels/adopt',
    summary:
      'Take a master over from its Sentinels, which then stop watching it. With "plan": true, only return the plan, with status 200',
    body: adoptionRequestSchema,
    answer: adoptionAnswerSchema,
    successStatus: 201,
  },
} as const satisfies Record<string, EndpointEntry>;
