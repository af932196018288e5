/** Strength checks for the secrets of a new installation and for new operator tokens. No message quotes a secret. */
import { LIMITS } from './limits.ts';

export const MAKE_SECRET_COMMAND = 'openssl rand -base64 32';

/** Only one in thirty million random strings of 32 hexadecimal digits has fewer different characters. */
const FEWEST_DIFFERENT_CHARACTERS = 8;

/**
 * Why a secret is weak, worded to follow its name, or null if it is not. Randomness cannot be tested, so this
 * only catches short secrets, including those that were padded or repeated.
 */
export function weaknessOfSecret(secret: string): string | null {
  const least = LIMITS.shortestSecretCharacters;
  if ([...secret].length < least) return `has fewer than ${least} characters`;
  const isRepeated = secret.indexOf(secret.slice(0, least / 2), 1) !== -1;
  return isRepeated || new Set(secret).size < FEWEST_DIFFERENT_CHARACTERS
    ? 'repeats a few characters, so it is not random'
    : null;
}

/** Like {@link weaknessOfSecret}, but a token must also be valid in the HTTP header `Authorization`. */
export function weaknessOfToken(token: string): string | null {
  if (/[^\x21-\x7e]/.test(token)) return 'has spaces, line breaks or characters outside of ASCII';
  if (token.length > LIMITS.tokenCharacters) return `has more than ${LIMITS.tokenCharacters} characters`;
  return weaknessOfSecret(token);
}

/** Why a text cannot be the password of a Redis user, or null. Its strength is the operator's matter. */
export function flawOfPassword(password: string): string | null {
  if (password === '') return 'is empty';
  if (new TextEncoder().encode(password).length > LIMITS.passwordBytes)
    return `is longer than ${LIMITS.passwordBytes} bytes`;
  if (/[\r\n]/.test(password)) return 'has more than one line';
  return /[\p{Cc}\p{Cf}\p{Cs}]/u.test(password) ? 'holds a control character or an invisible one' : null;
}
