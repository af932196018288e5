/**
 * Derives the schema with which a client parses an answer of a later release. It accepts any text as the value of an
 * enumeration, and checks everything else as the contract does. The contract's own schemas stay as they are, because
 * requests share them, and requests are strict.
 */
import { z } from 'zod';

type Schema = z.core.$ZodType;

/** What the OpenAPI documents ask of other clients. */
export const UNKNOWN_VALUES =
  'A later release may add fields to an answer, and values to an enumeration in an answer, refusal codes included. Accept a value that you do not know, and show it as text. Never treat it as healthy, writable or successful. Requests take only the listed values.';

/** The fields that say which form an object has, as in `kind: 'committed'`. */
const TAGS: readonly string[] = ['kind', 'type'];

const derived = new WeakMap<Schema, Schema>();

/**
 * The form of the answer as a whole stays closed. A client cannot tell whether an answer of an unknown form reports a
 * success, so it has to treat it like a lost answer.
 */
export function withOpenEnumerations<Parser extends object>(schema: Parser): Parser {
  if (!(schema instanceof z.ZodType)) return schema;
  const open = derived.get(schema) ?? (schema instanceof z.ZodUnion ? openOptions(schema) : opened(schema));
  derived.set(schema, open);
  // The type lists only the known values. `core/primitives/unknown-values.ts` says how clients deal with the others.
  return open as Parser;
}

/** Copies a schema with its checks, and replaces some parts of its definition. */
const copyWith = (schema: Schema, parts: object): Schema => z.clone(schema, { ...schema._zod.def, ...parts });

function opened(schema: Schema): Schema {
  if (schema instanceof z.ZodEnum) return z.string();
  if (schema instanceof z.ZodLiteral) return isText(schema) ? z.string() : schema;
  if (schema instanceof z.ZodObject) return openFields(schema);
  if (schema instanceof z.ZodArray) return copyWith(schema, { element: opened(schema.element) });
  if (schema instanceof z.ZodRecord) {
    const keys = schema.keyType instanceof z.ZodEnum ? z.string() : schema.keyType;
    return copyWith(schema, { keyType: keys, valueType: opened(schema.valueType) });
  }
  if (schema instanceof z.ZodDiscriminatedUnion) return z.union([openOptions(schema), unknownForm(schema)]);
  if (schema instanceof z.ZodUnion) return openOptions(schema);
  const { def } = (schema as z.core.$ZodTypes)._zod;
  return 'innerType' in def ? copyWith(schema, { innerType: opened(def.innerType) }) : schema;
}

const isText = ({ values }: z.ZodLiteral): boolean => [...values].every((value) => typeof value === 'string');

function openFields(schema: z.ZodObject): Schema {
  const fields = Object.entries<Schema>(schema.shape).map(([name, field]) => {
    const isTag = TAGS.includes(name) && field instanceof z.ZodLiteral;
    return [name, isTag ? field : opened(field)];
  });
  return copyWith(schema, { shape: Object.fromEntries(fields) });
}

/** A word that stands in place of a list or a number, such as `all`, is a form of its own and no enumeration. */
const openOptions = (schema: z.ZodUnion): Schema =>
  copyWith(schema, {
    options: schema.options.map((option) => (option instanceof z.ZodLiteral ? option : opened(option))),
  });

/** An object whose tag is none of the known ones. An object with a known tag still needs all fields of its form. */
function unknownForm(schema: z.ZodDiscriminatedUnion): Schema {
  const { discriminator } = schema.def;
  const known = schema._zod.propValues[discriminator];
  return z.looseObject({ [discriminator]: z.string().refine((tag) => !known?.has(tag)) });
}
