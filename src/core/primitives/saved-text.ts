/** The one decoder of text files that people save: configuration, secrets, tokens, certificates and lists. */
import { flawOfPassword } from './secret-strength.ts';

/**
 * The replacement character, which marks bytes of an unknown encoding. Callers decide whether it matters; in
 * a comment it does not.
 */
export const UNDECODED = '\ufffd';

/**
 * Detects a file's encoding. Windows tools save UTF-16, usually with a byte order mark. Without one, it shows as a
 * 0 in every second byte.
 */
export function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const [first, second, third, fourth] = bytes;
  if ((first === 0xff && second === 0xfe) || (second === 0 && fourth === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && third === 0)) return 'utf-16be';
  return 'utf-8';
}

/**
 * Decodes a file, and normalises its line ends to `\n`. Byte order marks are dropped, also those that joining files
 * has left at the start of a line.
 */
export const decodeText = (bytes: Uint8Array): string =>
  new TextDecoder(encodingOf(bytes))
    .decode(bytes)
    .replaceAll(/\r\r\n|\r\n?/g, '\n')
    .replaceAll(/^\ufeff/gm, '');

/**
 * `flaw` says why the decoded secret is probably not the intended one. It is worded to follow the secret's
 * name.
 */
type DecodedSecret = { readonly secret: string; readonly flaw: string | null };

export function decodePassword(bytes: Uint8Array): DecodedSecret {
  const secret = decodeText(bytes).trim();
  return {
    secret,
    flaw: secret.includes(UNDECODED) ? 'has an unknown encoding; save it as UTF-8' : flawOfPassword(secret),
  };
}

/**
 * Decodes `peerSecret` or `steeringSecret` from a file. Any bytes are valid in such a key, and servers'
 * passwords are derived from it, so this decoding must never change.
 */
export function decodeKey(bytes: Uint8Array): DecodedSecret {
  const key = new TextDecoder().decode(bytes).trim();
  const isText = !decodeText(bytes).includes(UNDECODED);
  const lineFlaw = /\r|[ \t]\n/.test(key) ? 'has spaces or carriage returns at its line ends' : null;
  const cause = encodingOf(bytes) === 'utf-8' ? lineFlaw : 'was saved as UTF-16';
  const flaw = `${cause}, which makes it another secret; save it as UTF-8 with plain Unix line ends`;
  return { secret: key, flaw: isText && cause !== null ? flaw : null };
}
