/** The gateway's OpenAPI description. Generators of clients make a class of each named schema, so the names must stay. */
import { z } from 'zod';
import { errorAnswerSchema } from '../contract/errors.ts';
import { UNKNOWN_VALUES } from '../contract/open-enumerations.ts';
import { must } from '../core/primitives/assert.ts';
import { OPERATIONS, outcomeSchema, outcomesSchema, receivedSchema, sendSchemas } from './operations.ts';

type Named = Readonly<Record<string, z.ZodType>>;

/**
 * A send has several forms of answer. Each is described as one object with optional fields, because a generated client takes the
 * first alternative of a union that it can read, and so reads one message's outcome as an empty batch.
 */
const sendAnswerSchema = z
  .object({ ...outcomeSchema.shape, ...outcomesSchema.shape })
  .partial()
  .meta({
    description: 'The outcome of a single message, or `outcomes` with one entry for each message of a batch.',
  });
const sendFailureSchema = z.object({ ...sendAnswerSchema.shape, ...errorAnswerSchema.shape }).partial();

const REQUESTS: Named = {
  Message: sendSchemas.one,
  Batch: sendSchemas.many,
  SendRequest: OPERATIONS.send.body,
  ReceiveRequest: OPERATIONS.receive.body,
  AcknowledgeRequest: OPERATIONS.acknowledge.body,
  GiveBackRequest: OPERATIONS.giveBack.body,
  ExtendRequest: OPERATIONS.extend.body,
};

const ANSWERS: Named = {
  Outcome: outcomeSchema,
  SendAnswer: sendAnswerSchema,
  SendFailure: sendFailureSchema,
  ReceivedMessage: receivedSchema,
  ReceiveAnswer: OPERATIONS.receive.answer,
  CountAnswer: OPERATIONS.acknowledge.answer,
  Refusal: errorAnswerSchema.shape.error,
  ErrorAnswer: errorAnswerSchema,
};

const uriOf = (name: string): string => `#/components/schemas/${name}`;

/** Rewrites what is valid JSON Schema, but gives a generated client that fails or is awkward to use. */
function simplify(schema: unknown, json: z.core.JSONSchema.BaseSchema): void {
  const [first, second] = json.anyOf ?? [];
  // Client generators turn an `anyOf` of primitive types into a wrapper class, or drop its null.
  if (second?.type === 'null' || (first?.type === 'string' && second?.type === 'integer')) {
    delete json.anyOf;
    Object.assign(json, { type: second.type === 'null' ? [first?.type, 'null'] : 'string' });
  }
  // Client generators turn a `const` into an enumeration of strings, which the boolean `true` does not match.
  if (json.const === true) delete json.const;
  if (json.type === 'integer') json.format = 'int64';
  // Without a format, a client for Go keeps only seven digits of a time.
  if (json.type === 'number') json.format = 'double';
  // Leave out the list of refusal codes, so that a generated client does not fail on a code that a later release adds.
  if (schema === errorAnswerSchema.shape.error.shape.code) delete json.enum;
  delete json.propertyNames;
}

function componentsOf(named: Named, io: 'input' | 'output') {
  const registry = z.registry<{ id: string }>();
  for (const [id, schema] of Object.entries(named)) registry.add(schema, { id });
  const { schemas } = z.toJSONSchema(registry, {
    io,
    uri: uriOf,
    override({ zodSchema, jsonSchema }) {
      simplify(zodSchema, jsonSchema);
      // A later release may add fields to an answer. `false` makes clients refuse them, and a schema makes Java's class a map.
      if (io === 'output' && jsonSchema.properties !== undefined) delete jsonSchema.additionalProperties;
    },
  });
  return Object.fromEntries(
    Object.entries(schemas).map(([name, { $schema: _dialect, $id: _id, ...schema }]) => [name, schema]),
  );
}

function contentOf(named: Named, schema: z.ZodType) {
  const name = must(
    Object.keys(named).find((one) => named[one] === schema),
    'every request and answer has a name',
  );
  return { 'application/json': { schema: { $ref: uriOf(name) } } };
}

export function openApiOf(version: string) {
  const paths = Object.entries(OPERATIONS).map(([operationId, { path, summary, body, answer }]) => {
    const parameters = [...path.matchAll(/:(\w+)/g)].map(([, name]) => ({
      name,
      in: 'path',
      required: true,
      schema: { type: 'string' },
    }));
    const failure =
      operationId === 'send'
        ? {
            description:
              'The request was refused, or not every message was acknowledged. The body is the refusal, or the outcomes of the send.',
            content: contentOf(ANSWERS, sendFailureSchema),
          }
        : { description: 'The request was refused.', content: contentOf(ANSWERS, errorAnswerSchema) };
    const post = {
      operationId,
      summary,
      parameters,
      requestBody: { content: contentOf(REQUESTS, body) },
      responses: {
        200: {
          description: 'The request succeeded.',
          content: contentOf(ANSWERS, operationId === 'send' ? sendAnswerSchema : answer),
        },
        default: failure,
      },
    };
    return [path.replaceAll(/:(\w+)/g, '{$1}'), { post }];
  });
  return {
    openapi: '3.1.0',
    info: { title: 'pollux gateway', version, description: UNKNOWN_VALUES },
    paths: Object.fromEntries(paths),
    security: [{ token: [] }],
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      schemas: { ...componentsOf(REQUESTS, 'input'), ...componentsOf(ANSWERS, 'output') },
    },
  };
}
