/**
 * An application's file as people write it. It is derived from the declaration of the HTTP interface, and differs in
 * four ways: topics and consumer groups are keyed by name, durations and sizes carry a unit, `off` stands for null, and
 * `environments` override settings.
 */
import { z } from 'zod';
import { APPLICATION_LIMITS } from '../core/primitives/applications.ts';
import { fileKeyOf, OFF, type Unit, unitOf } from './application-text.ts';
import { applicationDeclarationSchema } from './applications.ts';
import { brokerNameSchema, nameSchema } from './scalars.ts';
import { breakerSchema, flowRuleSchema, resourceSchema, serviceSchema } from './service-declaration.ts';

export const FILE_LIMITS = {
  bytes: 1_048_576,
  environments: APPLICATION_LIMITS.environmentsPerFile,
  nodesPerEnvironment: 16,
} as const;

const declared = applicationDeclarationSchema.shape;
const declaredTopic = declared.topics.unwrap().element;
const declaredGroup = declared.consumerGroups.unwrap().element;

/** A tool that rewrites the file as YAML 1.1 turns `off` into `false`. */
const off = z.literal([OFF, false]).transform(() => null);

/** A text with a unit, whose number has to satisfy `field`. */
const amountSchema = (unit: Unit, field: z.ZodType, error: string) =>
  z
    .string({ error })
    .regex(/^(?:\d+(?:\.\d+)? *[A-Za-z]+ *)+$/, { error })
    .transform((text, context) => {
      const amount = Math.round(unit.parse(text));
      const [issue] = field.safeParse(amount).error?.issues ?? [];
      if (issue?.code === 'too_big') context.addIssue(`at most ${unit.text(Number(issue.maximum))}`);
      else if (issue?.code === 'too_small') context.addIssue(`at least ${unit.text(Number(issue.minimum))}`);
      else if (issue?.code === 'not_multiple_of') context.addIssue(issue.message);
      else if (issue !== undefined) context.addIssue(error);
      return amount;
    });

function settingSchema(name: string, field: z.ZodOptional<z.ZodType>): z.ZodType {
  const unit = unitOf(name);
  const inner = field.unwrap();
  if (!(inner instanceof z.ZodNullable))
    return unit === null ? inner : amountSchema(unit, inner, unit.expected);
  const error = `${unit?.expected ?? 'a number without quotes, unit or separators'}, or ${OFF}`;
  return z.union([off, unit === null ? inner.unwrap() : amountSchema(unit, inner, error)], { error });
}

/** A section of optional settings in the file's notation. Its output has the fields of the declaration. */
function sectionSchema(shape: Readonly<Record<string, z.ZodOptional<z.ZodType>>>) {
  const fields = Object.entries(shape);
  const settings = fields.map(([name, field]): [string, z.ZodType] => [
    fileKeyOf(name),
    settingSchema(name, field)
      .optional()
      .meta(field.meta() ?? {}),
  ]);
  return z
    .strictObject(Object.fromEntries(settings))
    .transform((written) =>
      Object.fromEntries(
        fields.flatMap(([name]) => (fileKeyOf(name) in written ? [[name, written[fileKeyOf(name)]]] : [])),
      ),
    )
    .optional();
}

const bounds = sectionSchema(declared.bounds.unwrap().shape).meta({
  description:
    'when the owner is alerted; an omitted bound is inherited from the application, and then from its class',
});

/** `queues` is optional here, because each environment may give its own. */
const topicSchema = declaredTopic
  .omit({ name: true })
  .partial({ queues: true })
  .extend({
    retention: sectionSchema(declaredTopic.shape.retention.unwrap().shape),
    bounds,
    limits: sectionSchema(declaredTopic.shape.limits.unwrap().shape),
  });

const consumerGroupSchema = declaredGroup.omit({ name: true }).extend({
  retry: sectionSchema(declaredGroup.shape.retry.unwrap().shape),
  bounds,
  limits: sectionSchema(declaredGroup.shape.limits.unwrap().shape),
});

/** A rule's required settings may be given by each environment. */
const service = serviceSchema
  .extend({
    flowRules: z.record(resourceSchema, sectionSchema(flowRuleSchema.partial().shape).unwrap()).optional(),
    breakers: z.record(resourceSchema, sectionSchema(breakerSchema.shape).unwrap()).optional(),
  })
  .optional();

const byName = <Value extends z.ZodType>(value: Value) =>
  z
    .record(brokerNameSchema, value, {
      error: ({ input }) =>
        Array.isArray(input) ? 'a section with one "NAME:" line for each, not a list' : undefined,
    })
    .optional();

const orOff = <Value extends z.ZodType>(value: Value, expected: string) =>
  z.union([off, value], { error: `${expected}, or ${OFF} to leave it out of this environment` });

const cluster = nameSchema
  .optional()
  .meta({ description: 'the cluster that holds the application; default: --cluster' });

/** A contact is often a chat channel, and YAML reads `#shop` as a comment. */
const contact = z
  .string({
    error: ({ input }) => (input === null ? 'is empty; a text that begins with # needs quotes' : undefined),
  })
  .pipe(declared.contact)
  .meta(declared.contact.meta() ?? {});

const environmentSchema = z.strictObject({
  nodes: z
    .array(z.string())
    .min(1)
    .max(FILE_LIMITS.nodesPerEnvironment)
    .optional()
    .meta({ description: "the URLs of the tier's nodes; default: --node or POLLUX_NODES" }),
  cluster,
  owner: declared.owner.optional(),
  contact: contact.optional(),
  businessLine: declared.businessLine.unwrap().optional(),
  class: declared.class.optional(),
  webhook: orOff(declared.webhook.unwrap(), 'an http or https URL').optional(),
  bounds,
  topics: byName(orOff(topicSchema, 'a section of settings')),
  consumerGroups: byName(orOff(consumerGroupSchema, 'a section of settings')),
  writesTo: declared.writesTo,
  service,
});

/** No two such names give the same variable `POLLUX_TOKEN_OF_<ENVIRONMENT>`. */
const environmentNameSchema = z.string().regex(/^[a-z][a-z0-9-]{0,62}$/, {
  error: 'a name of lower-case letters, digits and hyphens that begins with a letter',
});

export const applicationFileSchema = applicationDeclarationSchema
  .extend({
    contact,
    cluster,
    bounds,
    topics: byName(topicSchema.nullable()),
    consumerGroups: byName(consumerGroupSchema.nullable()),
    service,
    environments: z
      .record(environmentNameSchema, environmentSchema.nullable())
      .refine((all) => Object.keys(all).length >= 1 && Object.keys(all).length <= FILE_LIMITS.environments, {
        error: `1 to ${FILE_LIMITS.environments} environments`,
      })
      .optional()
      .meta({ description: 'where the application takes effect, in this order, and what differs there' }),
  })
  .meta({ title: 'pollux application' });
export type ApplicationFile = z.output<typeof applicationFileSchema>;

/** The schema for editors. Draft 7 is the newest that all common YAML plugins understand. */
export const applicationJsonSchema = (): z.core.JSONSchema.BaseSchema =>
  z.toJSONSchema(applicationFileSchema, { io: 'input', target: 'draft-7', reused: 'ref' });
