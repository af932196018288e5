/**
 * Reads secrets from files or from the environment, never from a configuration file or a command line. Their values
 * appear in no message.
 */
import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { decodeKey, decodePassword, UNDECODED_BYTES } from '../core/primitives/saved-text.ts';

/** A longer file cannot be meant as a secret. */
const LONGEST_BYTES = 4_096;
const OTHERS_MAY_READ = 0o004;

export type SecretSource =
  | { readonly file: string }
  /** Name of the variable and what it holds; the environment itself is read by the caller. */
  | { readonly environment: string; readonly value: string | undefined };

/** A password must be exactly the text that other programs know. A key only has to be the same on all nodes. */
type SecretKind = 'password' | 'key';

export type SecretReading =
  /** `flaw`: why the secret is probably not the intended one. */
  | { readonly ok: true; readonly secret: string; readonly warning: string | null; readonly flaw?: string }
  /** For people: what is wrong with the secret's file or variable, and what to do. */
  | { readonly ok: false; readonly message: string };

/**
 * Returns the secret without surrounding white space. A world-readable file is accepted, because orchestrators often
 * mount secrets that way, but with a warning for the caller to show.
 */
export function readSecret(source: SecretSource, kind: SecretKind = 'password'): SecretReading {
  if ('file' in source) return readSecretFile(source.file, kind);
  const { environment, value } = source;
  if (value === undefined) {
    return { ok: false, message: `the environment variable ${environment} is not set` };
  }
  return usable(value, `the environment variable ${environment}`, null);
}

function readSecretFile(path: string, kind: SecretKind): SecretReading {
  let file: number;
  try {
    // A named pipe without a writer would block for ever.
    file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch (error) {
    return { ok: false, message: `the file ${path} cannot be read (${describe(error)})` };
  }
  try {
    const status = fstatSync(file);
    if (!status.isFile()) return { ok: false, message: `${path} is not a file` };
    const bytes = Buffer.alloc(LONGEST_BYTES + 1);
    const length = readSync(file, bytes);
    if (length > LONGEST_BYTES) {
      return {
        ok: false,
        message: `the file ${path} is longer than ${LONGEST_BYTES} bytes: is it the right one?`,
      };
    }
    const isOpen = (status.mode & OTHERS_MAY_READ) !== 0;
    const warning = isOpen ? `everybody on this machine may read ${path}: run chmod 600 ${path}` : null;
    const decoded = (kind === 'key' ? decodeKey : decodePassword)(bytes.subarray(0, length));
    if (decoded === null) return { ok: false, message: `the file ${path} has ${UNDECODED_BYTES}` };
    const { secret, flaw } = decoded;
    const reading = usable(secret, `the file ${path}`, warning);
    return reading.ok && flaw !== null ? { ...reading, flaw: `the file ${path} ${flaw}` } : reading;
  } catch (error) {
    return { ok: false, message: `the file ${path} cannot be read (${describe(error)})` };
  } finally {
    closeSync(file);
  }
}

function usable(text: string, what: string, warning: string | null): SecretReading {
  const secret = text.trim();
  if (secret === '') return { ok: false, message: `${what} is empty` };
  return { ok: true, secret, warning };
}

const describe = (error: unknown): string =>
  error instanceof Error && 'code' in error ? String(error.code) : String(error);
