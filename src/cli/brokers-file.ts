/** Reads `--brokers-file`, which has the SDK's logins for the gateway and the archive. */
import { readFileSync } from 'node:fs';
import { z } from 'zod';
import { decodeText, UNDECODED, UNDECODED_BYTES } from '../core/primitives/saved-text.ts';

const passed = z.record(z.string(), z.unknown()).exactOptional();
const brokersSchema = z.strictObject({
  password: z.string().exactOptional(),
  tls: passed,
  kafka: passed,
  rocketmq: passed,
});

/** Throws an error that names `what`, and the first mistake in it. */
export function checked<Value>(what: string, schema: z.ZodType<Value>, input: unknown): Value {
  const parsed = schema.safeParse(input);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new Error([what, issue?.path.join('.'), issue?.message].filter(Boolean).join(': '));
}

export function readBrokersFile(file: string): z.output<typeof brokersSchema> {
  const text = decodeText(readFileSync(file));
  if (UNDECODED.test(text)) throw new Error(`${file} has ${UNDECODED_BYTES}`);
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    // The parser's own message would quote the password.
    throw new Error(`${file} is not JSON`);
  }
  return checked(file, brokersSchema, json);
}
