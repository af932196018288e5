/** The one decoder of text files that people save: configuration, secrets, tokens, certificates and lists. */
import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { flawOfPassword } from './secret-strength.ts';

/**
 * Decodes a file as UTF-8, or as its byte order mark says, and normalises its line ends to `\n`. The marks that
 * joining files has left at the start of a line are dropped too.
 */
export const decodeText = (bytes: Uint8Array): string =>
  legacyHookDecode(bytes)
    .replaceAll(/\r\r\n|\r\n?/g, '\n')
    .replaceAll(/^\ufeff/gm, '');

/**
 * Matches what shows that a file has another encoding: the replacement character, or a NUL, which UTF-16 without a byte
 * order mark leaves. Callers test only values, because such bytes do no harm in a comment.
 */
export const UNDECODED = /[\ufffd\0]/;

/** Completes "it has". */
export const UNDECODED_BYTES = 'bytes of an unknown encoding; save the file as UTF-8';

/** Says that certificates or a key have undecodable bytes, or returns null. Text around the PEM blocks is a comment. */
export function flawOfPem(text: string): string | null {
  const blocks = text.match(/-----BEGIN .*?(?:-----END |$)/gs) ?? [text];
  return blocks.some((block) => UNDECODED.test(block))
    ? `has ${UNDECODED_BYTES}, in PEM format (openssl converts DER and PKCS #12)`
    : null;
}

/** Decodes certificates or a key, and throws if they have undecodable bytes. `subject` begins the error's message. */
export function decodePem(bytes: Uint8Array, subject = 'it'): string {
  const text = decodeText(bytes);
  const flaw = flawOfPem(text);
  if (flaw !== null) throw new Error(`${subject} ${flaw}`);
  return text;
}

/**
 * `flaw` says why the decoded secret is probably not the intended one. It is worded to follow the secret's
 * name.
 */
type DecodedSecret = { readonly secret: string; readonly flaw: string | null };

/** Returns null if the password has undecodable bytes. */
export function decodePassword(bytes: Uint8Array): DecodedSecret | null {
  const secret = decodeText(bytes).trim();
  return UNDECODED.test(secret) ? null : { secret, flaw: flawOfPassword(secret) };
}

/** What makes a key another one than an editor shows. Null if nothing does, or if the key is random bytes. */
function hiddenPartOf(key: string, bytes: Uint8Array): string | null {
  if (decodeText(bytes).includes('\ufffd')) return null;
  if (getBOMEncoding(bytes)?.startsWith('utf-16')) return 'was saved as UTF-16';
  if (key.includes('\0')) return 'has a NUL character';
  return /\r|[ \t]\n/.test(key) ? 'has spaces or carriage returns at its line ends' : null;
}

/**
 * Decodes `peerSecret` or `steeringSecret` from a file. Any bytes are valid in such a key, and servers'
 * passwords are derived from it, so this decoding must never change.
 */
export function decodeKey(bytes: Uint8Array): DecodedSecret {
  const key = new TextDecoder().decode(bytes).trim();
  const cause = hiddenPartOf(key, bytes);
  const flaw = `${cause}, which makes it another secret; save it as UTF-8 with plain Unix line ends`;
  return { secret: key, flaw: cause === null ? null : flaw };
}
