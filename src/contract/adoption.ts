/** Masters that real Sentinels watch, and their takeover as broker groups. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointShape, ofCluster, write } from './endpoint-shapes.ts';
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
  /** One of the Sentinels. */
  sentinel: addressSchema,
});

const sentinelMastersAnswerSchema = z.object({
  masters: z.array(z.string()),
  /** How many more it watches. */
  leftOff: countSchema,
});

const masterExpected = `a name of 1 to ${LIMITS.sentinelNameCharacters} visible characters in UTF-8`;
const masterNameSchema = z
  .string({ error: masterExpected })
  .refine((name) => /^[^\p{C}\ufffd]+$/u.test(name) && name.length <= LIMITS.sentinelNameCharacters, {
    error: masterExpected,
  })
  .meta({ description: masterExpected });

/** The default holds only where neither the Sentinels nor a watched group have a value, so it is not filled in here. */
const ifGiven = <Schema extends z.ZodType>(field: z.ZodDefault<Schema>) =>
  field.unwrap().optional().meta({ default: field.def.defaultValue });

const declared = groupDeclarationSchema.shape;

/** What a declaration says, but for the servers, which the Sentinels know. */
const adoptionRequestSchema = groupDeclarationSchema
  .omit({ name: true, kind: true, replicas: true, preferredMaster: true })
  .extend({
    /** One of the Sentinels that watch the master; the others are found through it. */
    sentinel: addressSchema,
    /** Its name at the Sentinels. Clients go on asking for this name. */
    master: masterNameSchema,
    /** Of the group. By default that of the master, without the characters that a group's name cannot have. */
    name: nameSchema.optional(),
    policy: ifGiven(declared.policy),
    onShortage: ifGiven(declared.onShortage),
    timeFenceSeconds: ifGiven(declared.timeFenceSeconds),
    detectionMs: ifGiven(declared.detectionMs),
    cooldownMs: ifGiven(declared.cooldownMs),
    owner: ifGiven(declared.owner),
    /** The IDC of a server by `host:port`, or by its host; goes before the nodes' address ranges. */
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
  /** What clients ask the Sentinel listener for. */
  masterName: z.string().optional(),
  /** Each setting of the Sentinels, and what becomes of it. */
  settings: z
    .array(
      z.object({
        name: z.string(),
        /** Several where the Sentinels disagree; none where they do not show it. */
        values: z.array(z.object({ value: z.string(), sentinels: z.array(z.string()) })),
        becomes: z.string(),
      }),
    )
    .optional(),
  policy: writePolicySchema,
  onShortage: onShortageSchema,
  /** Address of the master now. */
  master: z.string(),
  servers: z.array(
    z.object({
      replica: knownNameSchema,
      address: z.string(),
      site: knownNameSchema,
      /** Why it stands there: the request, an address range, or an earlier declaration. */
      placedBy: z.enum(['site', 'addressRange', 'declared']),
    }),
  ),
  sentinels: z.array(
    z.object({
      address: z.string(),
      id: z.string(),
      /** What it is told; nothing where the group is only watched. */
      told: z.array(z.string()),
      /** What makes it watch the master again; passwords have to be set there by hand. */
      putBack: z.array(z.string()),
    }),
  ),
  findings: z.array(
    z.object({
      code: z.string(),
      message: z.string(),
      /** `takeover`: it can be watched all the same. */
      forbids: z.enum(['nothing', 'takeover', 'everything']),
    }),
  ),
});

/** `plan` when the request said so, else `committed`. */
const adoptionAnswerSchema = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('plan'),
    adoption: adoptionSchema,
    fit: z.boolean(),
    /** Null where nothing is to be changed on a server. */
    plan: groupPlanSchema.nullable(),
  }),
  committedSchema.extend({ adoption: adoptionSchema }),
]);

export type AdoptionRequest = z.input<typeof adoptionRequestSchema>;
export type AdoptionAnswer = z.infer<typeof adoptionSchema>;
export type AdoptionPlanAnswer = Extract<z.infer<typeof adoptionAnswerSchema>, { kind: 'plan' }>;

/** The lines of the endpoint table for what real Sentinels watch. */
export const adoptionEndpoints = {
  /** Changes nothing, and makes the node call an address that the request names. */
  sentinelMasters: {
    ...write,
    ...bare,
    changes: false,
    path: '/v1/sentinels/masters',
    summary: 'Names of the masters that a real Sentinel watches',
    body: sentinelMastersRequestSchema,
    answer: sentinelMastersAnswerSchema,
  },
  groupAdopt: {
    ...write,
    ...ofCluster,
    path: '/v1/sentinels/adopt',
    summary:
      'Take a master over from its Sentinels, which are told to stop watching it; with "plan": true only say what that would mean (answered 200)',
    body: adoptionRequestSchema,
    answer: adoptionAnswerSchema,
    successStatus: 201,
  },
} as const satisfies Record<string, EndpointShape>;
