/** Every place where a caller can put text, as requests that are valid but for that place. New fields are found by themselves. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import type { Endpoint } from '../../src/contract/endpoints.ts';
import { repositoryRoot } from '../support/repository.ts';

type Schema = z.core.JSONSchema.JSONSchema;

/** Valid values by the name of their field. A field that is named here is sent even where it is optional. */
export type Examples = Readonly<Record<string, unknown>>;

export type TextField = {
  readonly path: string;
  /** The contract admits any characters. */
  readonly isFree: boolean;
  fill(text: string, examples: Examples): unknown;
};

const schemaOf = (value: unknown): Schema => (typeof value === 'object' ? (value as Schema) : {});
const alternativesOf = (schema: Schema): readonly Schema[] | undefined => schema.anyOf ?? schema.oneOf;

function objectOf(schema: Schema, examples: Examples): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(schema.properties ?? {})
      .filter(([name]) => schema.required?.includes(name) || name in examples)
      .map(([name, member]) => [name, examples[name] ?? exampleOf(schemaOf(member), examples)]),
  );
}

function exampleOf(schema: Schema, examples: Examples): unknown {
  const [first] = alternativesOf(schema) ?? [];
  if (first !== undefined) return exampleOf(first, examples);
  if (schema.type === 'object') return objectOf(schema, examples);
  if (schema.type === 'array') return [exampleOf(schemaOf(schema.items), examples)];
  if (schema.type === 'string') return schema.const ?? schema.enum?.[0] ?? '1';
  return schema.type === 'boolean' ? false : Math.max(1, schema.minimum ?? 1);
}

function fieldsOf(schema: Schema, path: string): readonly TextField[] {
  const within = (
    member: unknown,
    step: string,
    wrap: (value: unknown, examples: Examples) => unknown,
  ): readonly TextField[] =>
    fieldsOf(schemaOf(member), `${path}.${step}`).map((field) => ({
      ...field,
      fill: (text, examples) => wrap(field.fill(text, examples), examples),
    }));
  const alternatives = alternativesOf(schema);
  if (alternatives !== undefined) return alternatives.flatMap((one) => fieldsOf(one, path));
  if ([schema.type].flat().includes('string'))
    return [
      { path, isFree: (schema.pattern ?? schema.enum ?? schema.const) === undefined, fill: (text) => text },
    ];
  if (schema.type === 'array') return within(schema.items, '0', (value) => [value]);
  if (schema.type !== 'object') return [];
  return [
    ...Object.entries(schema.properties ?? {}).flatMap(([name, member]) =>
      within(member, name, (value, examples) => ({ ...objectOf(schema, examples), [name]: value })),
    ),
    ...within(schema.additionalProperties, 'value', (key) => ({ key })),
    ...within(schema.propertyNames, 'key', (key) => ({ [String(key)]: 'idc-a' })),
  ];
}

export type HttpRequest = {
  readonly parameters: Readonly<Record<string, string>>;
  readonly query: Readonly<Record<string, string>>;
  readonly body?: unknown;
};

const requestSchemaOf = ({ parameters, query, body }: Endpoint): Schema =>
  z.toJSONSchema(z.object({ parameters, query, ...(body === null ? {} : { body }) }), {
    io: 'input',
    unrepresentable: 'any',
  });

/** `fill` answers an {@link HttpRequest}. */
export const httpFieldsOf = (name: string, endpoint: Endpoint): readonly TextField[] =>
  fieldsOf(requestSchemaOf(endpoint), name);

/** RocketMQ's headers have no schema, so these are the names that the listener's source reads. */
export function rocketmqFieldNames(): readonly string[] {
  const folder = join(repositoryRoot, 'src/rocketmq/listener');
  const source = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => readFileSync(join(folder, file), 'utf8'))
    .join('');
  return [...new Set(source.match(/(?<=fields, '|fields\.get\(')\w+|(?<=')__[A-Z_]+/g))];
}
