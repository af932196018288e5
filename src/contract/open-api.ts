/** The OpenAPI 3.1 document, made from the table of endpoints and the list of refusals; nothing in it is written twice. */

import { z } from 'zod';
import { PERMISSIONS, rolesText } from '../core/access/roles.ts';
import { REFUSAL_MEANINGS, type RefusalCode } from '../core/primitives/refusal.ts';
import { ENDPOINT_ACCESS, ENDPOINTS, type Endpoint, type EndpointName } from './endpoints.ts';
import { errorAnswerSchema, REFUSAL_CODES } from './errors.ts';
import { UNKNOWN_VALUES } from './open-enumerations.ts';

type JsonObject = { readonly [name: string]: unknown };

const isJsonObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Converts a zod schema to the JSON schema of a request (`input`) or of an answer (`output`). */
function jsonSchema(schema: z.ZodType, io: 'input' | 'output'): JsonObject {
  const { $schema: _dialect, ...rest } = z.toJSONSchema(schema, { io, unrepresentable: 'any' });
  return rest;
}

export type OpenApiOptions = {
  readonly version: string;
  /** HTTP status of each refusal code. */
  readonly statusOf: Readonly<Record<RefusalCode, number>>;
};

const OTHER_METHODS =
  'Every path that takes `GET` takes `HEAD`, and every path takes `OPTIONS`, which answers with the header `allow`.';

export function openApiDocument({ version, statusOf }: OpenApiOptions): JsonObject {
  const paths: Record<string, Record<string, JsonObject>> = {};
  for (const [operationId, endpoint] of Object.entries(ENDPOINTS)) {
    const path = endpoint.path.replaceAll(/:(\w+)/g, '{$1}');
    const operations = paths[path] ?? {};
    operations[endpoint.method.toLowerCase()] = operationOf(operationId, endpoint);
    paths[path] = operations;
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'pollux',
      version,
      description: `Control plane of a message platform over two datacentres.\n\n${OTHER_METHODS}\n\n${UNKNOWN_VALUES}\n\n${refusalTable(statusOf)}`,
    },
    paths,
    components: {
      securitySchemes: { operatorToken: { type: 'http', scheme: 'bearer' } },
      schemas: { Error: jsonSchema(errorAnswerSchema, 'output') },
      responses: {
        Refusal: {
          description: "The request was refused. The error's code is stable, so programs can rely on it.",
          content: { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } },
        },
      },
    },
  };
}

export const MEDIA_TYPES = {
  json: 'application/json',
  events: 'text/event-stream',
  file: 'application/octet-stream',
} as const;

/** The scheme `operatorToken` has its released name. An empty requirement says that a tier may do without a token. */
function accessOf(operationId: string, { permission, needsToken }: Endpoint): JsonObject {
  if (permission === 'none') return { 'x-permission': permission };
  const ofPlan = ENDPOINT_ACCESS[operationId as EndpointName].planPermission;
  const sentences = [
    `Roles: ${rolesText(permission)}.`,
    PERMISSIONS[permission].isScoped ? "The token's scope applies." : '',
    ofPlan === undefined ? '' : `For a plan or preview: ${rolesText(ofPlan)}.`,
    needsToken ? '' : 'A token is needed only with `access.readsNeedToken`.',
  ];
  return {
    description: sentences.filter((sentence) => sentence !== '').join(' '),
    security: needsToken ? [{ operatorToken: [] }] : [{}, { operatorToken: [] }],
    'x-permission': permission,
  };
}

function operationOf(operationId: string, endpoint: Endpoint): JsonObject {
  const mediaType = MEDIA_TYPES[endpoint.answerKind];
  return {
    operationId,
    summary: endpoint.summary,
    parameters: [
      ...parametersOf('path', jsonSchema(endpoint.parameters, 'input')),
      ...parametersOf('query', jsonSchema(endpoint.query, 'input')),
    ],
    ...accessOf(operationId, endpoint),
    ...(endpoint.body === null
      ? {}
      : { requestBody: { content: { 'application/json': { schema: jsonSchema(endpoint.body, 'input') } } } }),
    responses: {
      [endpoint.successStatus]: {
        description: 'Success',
        content: { [mediaType]: { schema: jsonSchema(endpoint.answer, 'output') } },
      },
      default: { $ref: '#/components/responses/Refusal' },
    },
  };
}

function parametersOf(where: 'path' | 'query', schema: JsonObject): JsonObject[] {
  const { properties, required } = schema;
  if (!isJsonObject(properties)) return [];
  const needed = Array.isArray(required) ? required : [];
  return Object.entries(properties).map(([name, property]) => ({
    name,
    in: where,
    required: where === 'path' || needed.includes(name),
    schema: property,
  }));
}

const refusalTable = (statusOf: OpenApiOptions['statusOf']): string =>
  [
    'A refusal answers `{"error": {"code", "message", "field"?, "expected"?}}`. Its codes:',
    '',
    '| code | status | meaning |',
    '| --- | --- | --- |',
    ...REFUSAL_CODES.map((code) => `| ${code} | ${statusOf[code]} | ${REFUSAL_MEANINGS[code]} |`),
  ].join('\n');
