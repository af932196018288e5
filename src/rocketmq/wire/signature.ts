/** The signature that RocketMQ's ACL 1.0 and 2.0 both use. */
import { createHmac } from 'node:crypto';

export const ACCESS_KEY_FIELD = 'AccessKey';
export const SIGNATURE_FIELD = 'Signature';

/** An HMAC over the values of all other fields, in the order of their names, and over the body. */
export function signatureOf(
  fields: ReadonlyMap<string, string>,
  body: Uint8Array | undefined,
  secretKey: string,
): string {
  const hmac = createHmac('sha1', secretKey);
  for (const name of [...fields.keys()].sort())
    if (name !== SIGNATURE_FIELD) hmac.update(fields.get(name) ?? '');
  if (body !== undefined) hmac.update(body);
  return hmac.digest('base64');
}
