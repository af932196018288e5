/** The options that give a group its own login and TLS settings, and the logins in a Sentinel's configuration file. */

import type { Command } from 'commander';
import type { AccessRequest } from '../contract/group-access.ts';
import { inlineWords } from '../core/primitives/inline-words.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { flawOfPem, UNDECODED, UNDECODED_BYTES } from '../core/primitives/saved-text.ts';
import { flawOfPassword } from '../core/primitives/secret-strength.ts';
import { usage } from './connection.ts';
import { readPasswordFile, readSecretFile } from './password-source.ts';
import type { OptionsOf } from './register.ts';

const LONGEST_SENTINEL_FILE_BYTES = 16 * 1_024 * 1_024;

export type LoginOptions = OptionsOf<typeof withLoginOptions>;

export type AccessOptions = OptionsOf<typeof withAccessOptions>;

type Login = Omit<AccessRequest, 'tls'>;

export const withLoginOptions = (command: Command) =>
  command
    .option(
      '--password-file <file>',
      "the file with the password of the Redis user 'default'; give - to read standard input",
    )
    .option(
      '--admin-user <name>',
      "the Redis user as which pollux logs in to prepare a server, if that user is not 'default'",
    )
    .option('--admin-password-file <file>', 'the file with the password of the user that --admin-user names');

export const withAccessOptions = (command: Command) =>
  withLoginOptions(command)
    .option(
      '--tls',
      "connect to the servers with TLS, by default with the files under redis.tls in the nodes' configuration; any --tls-* option implies --tls",
    )
    .option(
      '--no-tls',
      "connect to the servers without TLS, even if the nodes' configuration has the section redis.tls",
    )
    .option(
      '--tls-ca-file <file>',
      "the PEM file with the CA certificates that verify the servers' certificates",
    )
    .option(
      '--tls-certificate-file <file>',
      'the PEM file with the client certificate that the nodes present to the servers',
    )
    .option('--tls-key-file <file>', 'the PEM file with the private key for --tls-certificate-file')
    .option(
      '--tls-server-name <name>',
      "the host name to expect in the servers' certificates (default: the host of each server's address)",
    )
    .option(
      '--tls-any-name',
      "do not check the host name in the servers' certificates; they must still be signed by a trusted CA",
    );

export async function readLogin({
  passwordFile,
  adminUser,
  adminPasswordFile,
}: LoginOptions): Promise<Login> {
  if ((adminUser === undefined) !== (adminPasswordFile === undefined))
    throw usage('give --admin-user and --admin-password-file together');
  const login: Login = {};
  if (passwordFile !== undefined) login.password = await readPasswordFile('--password-file', passwordFile);
  if (adminUser !== undefined && adminPasswordFile !== undefined)
    login.admin = {
      username: adminUser,
      password: await readPasswordFile('--admin-password-file', adminPasswordFile),
    };
  return login;
}

async function readPem(option: string, file: string | undefined): Promise<string | undefined> {
  if (file === undefined) return undefined;
  const text = await readSecretFile(file, { option, what: 'a PEM file', mostBytes: LIMITS.pemCharacters });
  const flaw = flawOfPem(text);
  if (flaw !== null) throw usage(`${option}: the file ${flaw}`);
  if (!text.includes('-----BEGIN ')) throw usage(`${option}: the file is not PEM`);
  return text;
}

async function readTls(options: AccessOptions): Promise<Pick<AccessRequest, 'tls'>> {
  const tls = {
    ca: await readPem('--tls-ca-file', options.tlsCaFile),
    certificate: await readPem('--tls-certificate-file', options.tlsCertificateFile),
    key: await readPem('--tls-key-file', options.tlsKeyFile),
    serverName: options.tlsServerName,
    verifyName: options.tlsAnyName ? false : undefined,
  };
  const isDetailed = Object.values(tls).some((value) => value !== undefined);
  if (options.tls === false && isDetailed) throw usage('--no-tls excludes the --tls-* options');
  if (options.tls === false) return { tls: false };
  return options.tls === true || isDetailed ? { tls } : {};
}

export const readAccess = async (options: AccessOptions): Promise<AccessRequest> => ({
  ...(await readLogin(options)),
  ...(await readTls(options)),
});

/** The field `access` of a request, which is left out if no option has set a part of it. */
export const accessField = (access: AccessRequest) => (Object.keys(access).length === 0 ? {} : { access });

/** Redis writes the bytes of a text that is not ASCII as `\xNN` escapes, so lines are split as bytes. */
const wordsOf = (line: string): readonly string[] | undefined =>
  inlineWords(Buffer.from(line).toString('latin1'))?.map((word) => Buffer.from(word, 'latin1').toString());

/** The login of each master that a Sentinel's file monitors with `auth-pass`, by the master's name. */
export async function readSentinelLogins(file: string): Promise<ReadonlyMap<string, Login>> {
  const option = '--logins-from';
  const text = await readSecretFile(file, {
    option,
    what: 'a sentinel.conf',
    mostBytes: LONGEST_SENTINEL_FILE_BYTES,
  });
  const users = new Map<string, string>();
  const passwords = new Map<string, string>();
  for (const [index, line] of text.split(/\r\n|[\r\n]/).entries()) {
    if (!/^\s*sentinel\s+auth-(pass|user)\s/i.test(line)) continue;
    const [, setting = '', master, value, ...rest] = wordsOf(line) ?? [];
    if (master === undefined || value === undefined || rest.length > 0)
      throw usage(
        `${option}: line ${index + 1} is not 'sentinel auth-pass MASTER PASSWORD' or 'sentinel auth-user MASTER USER'`,
      );
    const flaw = UNDECODED.test(value) ? `has ${UNDECODED_BYTES}` : flawOfPassword(value);
    if (flaw !== null) throw usage(`${option}: the value in line ${index + 1} ${flaw}`);
    (setting.toLowerCase() === 'auth-user' ? users : passwords).set(master, value);
  }
  if (passwords.size === 0 && text.includes('\0')) throw usage(`${option}: the file has ${UNDECODED_BYTES}`);
  if (passwords.size === 0)
    throw usage(`${option}: the file has no line 'sentinel auth-pass MASTER PASSWORD'`);
  return new Map(
    [...passwords].map(([master, password]) => {
      const username = users.get(master) ?? 'default';
      return [master, username === 'default' ? { password } : { admin: { username, password } }];
    }),
  );
}
