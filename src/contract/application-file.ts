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
    .meta({ title: unit.name })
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

type Fields = Readonly<Record<string, z.ZodOptional<z.ZodType>>>;

/** A section of optional settings in the file's notation. Its output has the fields of the declaration. */
function sectionSchema(shape: Fields) {
  const fields = Object.entries(shape);
  const settings = fields.map(([name, field]): [string, z.ZodType] => [
    fileKeyOf(name),
    settingSchema(name, field)
      .optional()
      .meta(field.meta() ?? field.unwrap().meta() ?? {}),
  ]);
  return z
    .strictObject(Object.fromEntries(settings))
    .transform((written) =>
      Object.fromEntries(
        fields.flatMap(([name]) => (fileKeyOf(name) in written ? [[name, written[fileKeyOf(name)]]] : [])),
      ),
    );
}

/** An optional section of the declaration in the file's notation, with the declaration's description. */
const optionalSection = (section: z.ZodOptional<z.ZodObject<Fields>>) =>
  sectionSchema(section.unwrap().shape)
    .optional()
    .meta(section.meta() ?? {});

const bounds = optionalSection(declared.bounds);

/** `queues` is optional here, because each environment may give its own. */
const topicSchema = declaredTopic
  .omit({ name: true })
  .partial({ queues: true })
  .extend({
    retention: optionalSection(declaredTopic.shape.retention),
    bounds,
    limits: optionalSection(declaredTopic.shape.limits),
  });

const consumerGroupSchema = declaredGroup.omit({ name: true }).extend({
  retry: optionalSection(declaredGroup.shape.retry),
  bounds,
  limits: optionalSection(declaredGroup.shape.limits),
});

/** A rule's required settings may be given by each environment. */
const service = serviceSchema
  .extend({
    flowRules: z
      .record(resourceSchema, sectionSchema(flowRuleSchema.partial().shape))
      .optional()
      .meta(serviceSchema.shape.flowRules.meta() ?? {}),
    breakers: z
      .record(resourceSchema, sectionSchema(breakerSchema.shape))
      .optional()
      .meta(serviceSchema.shape.breakers.meta() ?? {}),
    bounds: optionalSection(serviceSchema.shape.bounds),
  })
  .optional()
  .meta(declared.service.meta() ?? {});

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
  .describe(
    "The cluster that holds the application. On RocketMQ, this is the brokers' `brokerClusterName`. The default is the value of `--cluster`.",
  );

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
    .describe(
      "The URLs of the nodes of this environment's tier. By default they come from `--node` or `POLLUX_NODES`.",
    ),
  cluster,
  owner: declared.owner.optional(),
  contact: contact.optional(),
  businessLine: declared.businessLine.unwrap().optional(),
  class: declared.class.optional(),
  webhook: orOff(declared.webhook.unwrap(), 'an http or https URL')
    .optional()
    .describe('The webhook of this environment, or `off` for none.'),
  bounds,
  topics: byName(orOff(topicSchema, 'a section of settings')).describe(
    'The settings of topics that differ in this environment. `off` leaves a topic out.',
  ),
  consumerGroups: byName(orOff(consumerGroupSchema, 'a section of settings')).describe(
    'The settings of consumer groups that differ in this environment. `off` leaves a group out.',
  ),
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
    topics: byName(topicSchema.nullable()).describe(
      'The topics that the application owns, by name. Each needs `queues`, either here or in every environment.',
    ),
    consumerGroups: byName(consumerGroupSchema.nullable()).describe(
      'The consumer groups that the application owns, by name.',
    ),
    service,
    environments: z
      .record(environmentNameSchema, environmentSchema.nullable())
      .refine((all) => Object.keys(all).length >= 1 && Object.keys(all).length <= FILE_LIMITS.environments, {
        error: `1 to ${FILE_LIMITS.environments} environments`,
      })
      .optional()
      .describe(
        'The tiers or clusters to which the file is applied, in this order, each with the settings that differ there.',
      ),
  })
  .meta({ title: 'pollux application' });
export type ApplicationFile = z.output<typeof applicationFileSchema>;

/** The schema for editors. Draft 7 is the newest that all common YAML plugins understand. */
export const applicationJsonSchema = (): z.core.JSONSchema.BaseSchema =>
  z.toJSONSchema(applicationFileSchema, { io: 'input', target: 'draft-7', reused: 'ref' });
