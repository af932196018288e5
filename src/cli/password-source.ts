/**
 * Reads secrets from a file, standard input or the environment. Every user of a machine can read command lines, so no
 * option takes a password itself. No message repeats an option's value either: it may be a password by mistake.
 */
import { createReadStream } from 'node:fs';
import { decodeText, UNDECODED, UNDECODED_BYTES } from '../core/primitives/saved-text.ts';
import { flawOfPassword } from '../core/primitives/secret-strength.ts';
import { usage } from './connection.ts';
import type { CliIo } from './terminal.ts';

/** The most bytes that are read as a password. More means that the wrong file was named. */
const LONGEST_PASSWORD_BYTES = 8_192;

export type PasswordSource = { readonly from?: string; readonly fromEnv?: string };

/** `what` names the expected content in messages, such as `a password`. */
type SecretFile = { readonly option: string; readonly what: string; readonly mostBytes: number };

/** Standard input can be read only once, and a command may run for many groups. */
let standardInput: Promise<Buffer> | undefined;

async function readBytes(file: string, { option, what, mostBytes }: SecretFile): Promise<Buffer> {
  if (file === '-' && process.stdin.isTTY)
    throw usage(`${option} -: a terminal would show the password; pipe it in, or name a file`);
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of file === '-' ? process.stdin : createReadStream(file)) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > mostBytes) break;
    }
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    throw usage(`${option}: the file cannot be read (${String(error.code)})`);
  }
  if (bytes.length > mostBytes) throw usage(`${option}: this is too long for ${what}; is it the right file?`);
  return bytes;
}

/** The text of a file, or of standard input for `-`. Throws CommanderError if it cannot be read. */
export async function readSecretFile(file: string, expected: SecretFile): Promise<string> {
  if (file === '-') standardInput ??= readBytes(file, expected);
  return decodeText(await ((file === '-' && standardInput) || readBytes(file, expected)));
}

/** Trims white space, as the nodes do with their secrets. `subject` begins the message about an invalid password. */
function checked(text: string, subject: string): string {
  const password = text.trim();
  const flaw = flawOfPassword(password);
  if (flaw !== null) throw usage(`${subject} ${flaw}; expected one line of UTF-8`);
  return password;
}

export async function readPasswordFile(
  option: string,
  file: string,
  subject = `${option}: the password`,
): Promise<string> {
  const text = await readSecretFile(file, { option, what: 'a password', mostBytes: LONGEST_PASSWORD_BYTES });
  if (UNDECODED.test(text)) throw usage(`${option}: the password has ${UNDECODED_BYTES}`);
  return checked(text, subject);
}

/** Reads a new password. Throws CommanderError if it is invalid. */
export async function readPassword(
  { from, fromEnv }: PasswordSource,
  environment: CliIo['env'],
): Promise<string> {
  if (from !== undefined) return readPasswordFile('--from', from, 'the new password');
  if (fromEnv === undefined)
    throw usage(
      'say where the new password is: --from FILE, --from - for standard input, or --from-env VARIABLE',
    );
  const text = environment[fromEnv];
  if (typeof text !== 'string')
    throw usage('--from-env: no variable has that name; give its name without $, and export it');
  return checked(text, 'the new password');
}
