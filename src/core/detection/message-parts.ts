/**
 * Building blocks for the schemas of messages between nodes. A message is defined once, as a schema, and its type is
 * inferred from that schema.
 *
 * The sender may run another release. So objects are never strict, and `platform/peers/schemas.ts` passes on the value
 * that it received, with its unknown fields, instead of the parsed copy. Defaults and transforms therefore have no effect.
 */
import { z } from 'zod';
import { type Term, term } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { countSchema, type Replicated } from '../state/state-parts.ts';

/** The deeply read-only type of a message, or of a part of one. */
export type Message<Schema extends z.ZodType> = Replicated<Schema>;

export const termSchema: z.ZodType<Term> = countSchema.transform((value) => term(value));
export const millisecondsSchema = z.number().min(0);
/**
 * An address in a message. Only its length is checked, whereas addresses in the replicated state must be `host:port`.
 */
export const anyAddressSchema = z.string().max(LIMITS.opaqueCharacters);

/** A field that has a type, but that the receiver accepts with any value. */
export const unchecked = <Value>(): z.ZodType<Value> => z.custom<Value>();
