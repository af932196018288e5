/**
 * Reads a new password from a file, standard input or the environment. Every user of a machine can read command lines, so
 * no option takes the password itself. No message repeats an option's value either: it may be a password by mistake.
 */
import { createReadStream } from 'node:fs';
import { decodeText, UNDECODED } from '../core/primitives/saved-text.ts';
import { flawOfPassword } from '../core/primitives/secret-strength.ts';
import { usage } from './connection.ts';
import type { CliIo } from './terminal.ts';

/** The most bytes that are read as a password. More means that the wrong file was named. */
const LONGEST_INPUT_BYTES = 8_192;

export type PasswordSource = { readonly from?: string; readonly fromEnv?: string };

async function readBytes(file: string): Promise<Buffer> {
  if (file === '-' && process.stdin.isTTY)
    throw usage('--from -: a terminal would show the password; pipe it in, or name a file');
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of file === '-' ? process.stdin : createReadStream(file)) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > LONGEST_INPUT_BYTES) break;
    }
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    throw usage(`--from: the file cannot be read (${String(error.code)})`);
  }
  if (bytes.length > LONGEST_INPUT_BYTES)
    throw usage('--from: this is too long for a password; is it the right file?');
  return bytes;
}

function decode(bytes: Buffer): string {
  const text = decodeText(bytes);
  if (text.includes(UNDECODED))
    throw usage('--from: the encoding of the password is unknown; save it as UTF-8');
  return text;
}

async function readText({ from, fromEnv }: PasswordSource, environment: CliIo['env']): Promise<string> {
  if (from !== undefined) return decode(await readBytes(from));
  if (fromEnv === undefined)
    throw usage(
      'say where the new password is: --from FILE, --from - for standard input, or --from-env VARIABLE',
    );
  const text = environment[fromEnv];
  if (typeof text !== 'string')
    throw usage('--from-env: no variable has that name; give its name without $, and export it');
  return text;
}

/**
 * Reads the password, and trims white space as the nodes do with their secrets. Throws CommanderError if the password
 * is invalid.
 */
export async function readPassword(source: PasswordSource, environment: CliIo['env']): Promise<string> {
  const password = (await readText(source, environment)).trim();
  const flaw = flawOfPassword(password);
  if (flaw !== null) throw usage(`the new password ${flaw}; expected one line of UTF-8`);
  return password;
}
