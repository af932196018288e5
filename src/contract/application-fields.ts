/**
 * Describes the fields of an application's declaration for the console's form. The description is generated
 * at build time, because the console loads no zod schemas.
 */
import { z } from 'zod';
import { applicationDeclarationSchema } from './applications.ts';

type Shape =
  | { readonly kind: 'text' | 'queues' }
  | { readonly kind: 'number'; readonly canBeOff: boolean }
  | { readonly kind: 'choice'; readonly choices: readonly unknown[] }
  /** A list of names. If `instead` is set, that keyword (such as `all`) is allowed in place of the list. */
  | { readonly kind: 'names'; readonly instead?: unknown }
  | { readonly kind: 'section'; readonly fields: readonly Field[] }
  | { readonly kind: 'list' | 'map'; readonly item: Field };

export type Field = Shape & { readonly name: string; readonly help: string; readonly isRequired: boolean };

type Schema = z.core.JSONSchema.JSONSchema;

/**
 * Chooses the kind of form input for a schema. It throws if no input fits, so that a new setting in the
 * application's file fails the build until the form supports it.
 */
function shapeOf(name: string, schema: Schema): Shape {
  const { properties, required = [], anyOf: alternatives = [schema] } = schema;
  const types = alternatives.flatMap(({ type }) => type);
  const inner = (schema.items ?? schema.additionalProperties) as Schema;
  if (name === 'queues') return { kind: 'queues' };
  if (schema.enum !== undefined) return { kind: 'choice', choices: schema.enum };
  if (properties !== undefined)
    return {
      kind: 'section',
      fields: Object.entries(properties).map(([key, one]) =>
        fieldOf(key, one as Schema, required.includes(key)),
      ),
    };
  switch (types.join().replace('integer', 'number')) {
    case 'string':
      return { kind: 'text' };
    case 'boolean':
      return { kind: 'choice', choices: [true, false] };
    case 'number':
    case 'number,null':
      return { kind: 'number', canBeOff: types.length > 1 };
    case 'string,array':
      return { kind: 'names', instead: alternatives[0]?.const };
    case 'array':
      return inner.type === 'string'
        ? { kind: 'names' }
        : { kind: 'list', item: fieldOf(name.replace(/s$/, ''), inner, false) };
    case 'object':
      return { kind: 'map', item: fieldOf('value', inner, false) };
    default:
      throw new Error(
        `the console's form has no input for ${name}, which is of the type ${types.join(' or ')}`,
      );
  }
}

const fieldOf = (name: string, schema: Schema, isRequired: boolean): Field => ({
  name,
  help: schema.description ?? '',
  isRequired,
  ...shapeOf(name, schema),
});

/** @internal Only the console's build uses it. */
export const applicationFields = (): Field =>
  fieldOf('application', z.toJSONSchema(applicationDeclarationSchema, { io: 'input' }), true);
