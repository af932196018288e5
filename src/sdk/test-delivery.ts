/** A message for the unit test of a handler. */
import { v7 } from 'uuid';
import { TAG_PROPERTY } from '../core/primitives/tags.ts';
import type { Delivery } from './consuming/delivery.ts';
import { traceOf } from './stream-message.ts';

/**
 * Makes a message as a handler gets it on its first attempt, without a tier. Give the fields that your handler reads. Without a
 * `body`, the body is the JSON of `value`. No schema checks the value.
 */
export function testDelivery<Value = undefined>(
  fields: Partial<Omit<Delivery<Value>, 'body'>> & { readonly body?: string | Uint8Array } = {},
): Delivery<Value> {
  const { value, tag, trace, body = JSON.stringify(value) ?? '', bornWallMs = Date.now() } = fields;
  // A real message carries its tag and its trace among its properties.
  const properties: Record<string, string> = {
    ...fields.properties,
    ...(tag && { [TAG_PROPERTY]: tag }),
    ...trace,
  };
  return {
    id: v7(),
    key: null,
    topic: 'test',
    group: 'test',
    queue: 0,
    entryId: `${bornWallMs}-0`,
    attempt: 1,
    generation: 1,
    signal: new AbortController().signal,
    ...fields,
    body: Buffer.from(body),
    bornWallMs,
    properties,
    tag: properties[TAG_PROPERTY] ?? null,
    trace: traceOf(properties),
    // The cast is harmless: a test leaves out `value` only if its handler does not read the value.
    value: value as Value,
  };
}
