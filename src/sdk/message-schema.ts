/** Typed messages. The body is JSON, and producers and consumers check it with the same Standard Schema. */
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';

/** Whether the value is a Standard Schema. In some libraries a schema is a function, not an object. */
export const isSchema = (value: unknown): value is StandardSchemaV1 =>
  typeof Object(value)['~standard']?.validate === 'function';

/**
 * Parses a JSON body with the schema, or refuses it with invalidMessage. Never throws. Returns a promise only if the
 * schema is asynchronous.
 */
export function parseBody<Value>(
  schema: StandardSchemaV1<unknown, Value>,
  body: Buffer | string,
): Result<Value> | Promise<Result<Value>> {
  let json: unknown;
  try {
    json = JSON.parse(body.toString());
  } catch {
    return refused('invalidMessage', 'The body is not JSON.', { field: 'body', expected: 'JSON' });
  }
  try {
    const checked = schema['~standard'].validate(json);
    return 'then' in checked ? Promise.resolve(checked).then(resultOf).catch(thrown) : resultOf(checked);
  } catch (error) {
    return thrown(error);
  }
}

const thrown = (error: unknown): Result<never> =>
  refused('invalidMessage', `The schema threw ${error instanceof Error ? error : 'a value'}.`, {
    field: 'body',
  });

function resultOf<Value>(checked: StandardSchemaV1.Result<Value>): Result<Value> {
  if (!checked.issues) return accepted(checked.value);
  const [first, ...others] = checked.issues;
  const steps = Array.from(first?.path ?? [], (step) => String(typeof step === 'object' ? step.key : step));
  const field = ['body', ...steps].join('.');
  const more = others.length === 0 ? '' : ` (and ${others.length} more)`;
  return refused(
    'invalidMessage',
    `The schema refuses ${field}: ${first?.message ?? 'no reason given'}${more}`,
    { field },
  );
}
