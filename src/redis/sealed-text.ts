/**
 * Encrypts text under the steering secret, so that passwords can be kept in the replicated state and in backups.
 *
 * The construction is SIV: an HMAC-SHA256 of the text is both its authentication tag and the initial counter of
 * AES-256-CTR. It needs no randomness, so the simulator stays deterministic. It reveals the length of a text, and
 * whether two texts of one purpose are equal.
 */

import { createCipheriv, createHmac, timingSafeEqual } from 'node:crypto';

const FORMAT_PREFIX = 'v1.';
const TAG_BYTES = 16;

const keyFor = (steeringSecret: string, purpose: string, use: 'tag' | 'cipher'): Buffer =>
  createHmac('sha256', steeringSecret).update(`pollux-sealed-text:${use}:${purpose}`).digest();

const tagOf = (steeringSecret: string, purpose: string, plain: Buffer): Buffer =>
  createHmac('sha256', keyFor(steeringSecret, purpose, 'tag'))
    .update(plain)
    .digest()
    .subarray(0, TAG_BYTES);

/** Encrypts and decrypts: in counter mode they are the same operation. */
function applyKeyStream(steeringSecret: string, purpose: string, tag: Buffer, bytes: Buffer): Buffer {
  const cipher = createCipheriv('aes-256-ctr', keyFor(steeringSecret, purpose, 'cipher'), tag);
  return Buffer.concat([cipher.update(bytes), cipher.final()]);
}

/**
 * Returns ASCII that JSON does not escape, a third longer than the text plus 25 characters. `purpose` says
 * what the text is and whose, such as a group's name. Decryption with any other purpose fails.
 */
export function sealText(steeringSecret: string, purpose: string, text: string): string {
  const plain = Buffer.from(text);
  const tag = tagOf(steeringSecret, purpose, plain);
  const encrypted = applyKeyStream(steeringSecret, purpose, tag, plain);
  return FORMAT_PREFIX + Buffer.concat([tag, encrypted]).toString('base64url');
}

/** Null if the text was sealed under another secret or for another purpose, or was changed since. */
export function openSealedText(steeringSecret: string, purpose: string, sealed: string): string | null {
  if (!sealed.startsWith(FORMAT_PREFIX)) return null;
  const bytes = Buffer.from(sealed.slice(FORMAT_PREFIX.length), 'base64url');
  if (bytes.length < TAG_BYTES) return null;
  const tag = bytes.subarray(0, TAG_BYTES);
  const plain = applyKeyStream(steeringSecret, purpose, tag, bytes.subarray(TAG_BYTES));
  return timingSafeEqual(tag, tagOf(steeringSecret, purpose, plain)) ? plain.toString() : null;
}
