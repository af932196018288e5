/**
 * Checks that go beyond the schema. `serve` and `serve --check` both call {@link checkConfiguration}. Only
 * `--check` calls {@link checkMachine}, to predict the errors that a start would meet when it opens files and
 * ports.
 */

import { once } from 'node:events';
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, resolve } from 'node:path';
import { blockedPortMessage, isBlockedPort } from '../core/primitives/address.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { MAKE_SECRET_COMMAND, weaknessOfToken } from '../core/primitives/secret-strength.ts';
import { diskLogIsEmpty } from '../platform/disk-log/disk-log.ts';
import { type Configuration, ConfigurationError } from './config.ts';
import { duplicates, hostAndPort, listenersOf } from './config-schema.ts';
import { type SecretReader, secretOf } from './operator-token.ts';
import { brokerAccessOf } from './rocketmq-access.ts';
import { checkCertificates } from './security/certificate-check.ts';
import { signatureSettingsOf } from './security/settings.ts';
import { RECOVERY_SETTING } from './security/token-recovery.ts';
import {
  addressTableOf,
  kafkaLoginsOf,
  redisSettingsOf,
  sentinelClientSettingsOf,
  sentinelSettingsOf,
  webhookSettingsOf,
} from './settings.ts';
import { upgradeRefusals } from './upgrade-check.ts';
import { weakSecretsOf, weakSecretWarning } from './weak-secrets.ts';

export function isFirstStart({ directory, dataDirectory }: Configuration): boolean {
  try {
    return diskLogIsEmpty(resolve(directory, dataDirectory));
  } catch {
    // The directory exists but cannot be read. Opening the log will report the error.
    return false;
  }
}

const isLoopback = (address: string): boolean => /^(127\.|localhost:|\[::1\])/.test(address);

/**
 * Finds mistakes with which a node can still run (slips): addresses copied unchanged from another node's file, a URL
 * too long for the replicated state, and a certificate without its key.
 */
function slipsOf({ node, nodes, listen, redis, placeOf }: Configuration): string[] {
  const slips = (['http', 'sentinel', 'rocketmq'] as const).flatMap((field) =>
    duplicates(nodes.map((one) => one[field] ?? one.name)).map(
      (index) => `${placeOf(['nodes', index, field])}: is used twice; each node needs its own address`,
    ),
  );
  const tooLong = nodes.findIndex(({ http }) => http.length > LIMITS.opaqueCharacters);
  if (tooLong >= 0)
    slips.push(
      `${placeOf(['nodes', tooLong, 'http'])}: is longer than ${LIMITS.opaqueCharacters} characters`,
    );
  const other = nodes.find(({ name, peer }) => name !== node && peer === listen.peer);
  if (other !== undefined)
    slips.push(
      `${placeOf(['listen', 'peer'])}: ${listen.peer} is the address of ${other.name}, but \`node\` says ${node}; change one of the two`,
    );
  if ((redis?.tls?.certificateFile === undefined) !== (redis?.tls?.keyFile === undefined))
    slips.push(`${placeOf(['redis', 'tls'])}: needs both certificateFile and keyFile, or neither`);
  return slips;
}

/** Warns of listen addresses that look unreachable. They are no errors, because they work behind a proxy. */
function listenerWarnings({ node, nodes, listen, placeOf }: Configuration): string[] {
  const { port } = hostAndPort(listen.http);
  const warnings = isBlockedPort(port) ? [`listen.http: ${blockedPortMessage(port)}`] : [];
  const dialled = nodes.find(({ name }) => name === node)?.peer ?? listen.peer;
  const isElsewhere =
    hostAndPort(dialled).port !== hostAndPort(listen.peer).port ||
    (isLoopback(listen.peer) && !isLoopback(dialled));
  if (nodes.length > 1 && isElsewhere)
    warnings.push(
      `${placeOf(['listen', 'peer'])}: this node listens on ${listen.peer}, but the others dial ${dialled}; that needs a proxy between the two`,
    );
  return warnings;
}

/** Warns of RocketMQ settings that protect less than they seem to. */
function rocketmqWarnings({ rocketmq, placeOf }: Configuration): string[] {
  const listenerTls = rocketmq?.listenerTls;
  const warnings: string[] = [];
  if (
    listenerTls?.mode === 'permissive' &&
    listenerTls.caFile !== undefined &&
    listenerTls.clientCertificates !== 'none'
  )
    warnings.push(
      `${placeOf(['rocketmq', 'listenerTls'])}: clients without TLS need no certificate; \`mode: enforcing\` keeps them out`,
    );
  return warnings;
}

/**
 * Reads every secret and certificate that the configuration names. Returns warnings, and throws
 * ConfigurationError. A slip is a mistake with which a node can still run. It is an error only for a new
 * node, because an upgrade must not stop an existing node from starting.
 */
export function checkConfiguration(configuration: Configuration, isNew: boolean): readonly string[] {
  const warnings = new Set(checkCertificates(configuration, Date.now()));
  const slips = new Set(slipsOf(configuration));
  const secret: SecretReader = (source, what) =>
    secretOf(configuration, source, what, (text, kind) => (kind === 'flaw' ? slips : warnings).add(text));
  secret(configuration.peerSecret, 'peerSecret');
  if (configuration.operatorToken !== undefined) secret(configuration.operatorToken, 'operatorToken');
  redisSettingsOf(configuration, secret);
  sentinelClientSettingsOf(configuration, secret);
  sentinelSettingsOf(configuration, secret);
  brokerAccessOf(configuration, secret);
  kafkaLoginsOf(configuration, secret);
  webhookSettingsOf(configuration, secret);
  signatureSettingsOf(configuration, secret);
  const { recoveryToken } = configuration.access;
  const weakness =
    recoveryToken === undefined ? null : weaknessOfToken(secret(recoveryToken, RECOVERY_SETTING));
  if (weakness !== null)
    throw new ConfigurationError(`${RECOVERY_SETTING} ${weakness}; \`${MAKE_SECRET_COMMAND}\` makes one`);
  addressTableOf(configuration);
  if (isNew && slips.size > 0) throw new ConfigurationError([...slips].join('\n  '));
  const weak = weakSecretsOf(configuration).map(weakSecretWarning);
  return [
    ...(configuration.textWarnings ?? []),
    ...slips,
    ...warnings,
    ...weak,
    ...listenerWarnings(configuration),
    ...rocketmqWarnings(configuration),
  ];
}

/**
 * Why this user cannot write to the path, or null if it can. Missing parents are created for a directory, but not for a
 * file.
 */
function whyUnwritable(path: string, kind: 'file' | 'directory'): string | null {
  if (!existsSync(path)) {
    const parent = dirname(path);
    return kind === 'file' && !existsSync(parent)
      ? `the directory ${parent} does not exist`
      : whyUnwritable(parent, 'directory');
  }
  try {
    if (statSync(path).isDirectory() !== (kind === 'directory')) return `${path} is not a ${kind}`;
    accessSync(path, constants.W_OK);
    return null;
  } catch (error) {
    return `${path} cannot be written (${messageOf(error)})`;
  }
}

const LISTEN_FAILURES: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use by another process',
  EADDRNOTAVAIL: 'this machine has no such address; was the line copied from another node?',
  EACCES: 'this user may not listen on that port',
  ENOTFOUND: 'the name does not resolve',
};

const codeOf = (error: unknown): string =>
  error instanceof Error && 'code' in error ? String(error.code) : '';

export const listenFailureText = (address: string, error: unknown): string =>
  `this node cannot listen on ${address}: ${LISTEN_FAILURES[codeOf(error)] ?? messageOf(error)}`;

/**
 * Checks that the directories can be written and the ports can be opened. Returns warnings, and throws
 * ConfigurationError. It writes nothing, but listens on each port for a moment.
 */
export async function checkMachine(configuration: Configuration): Promise<readonly string[]> {
  const { directory, dataDirectory, log, backups, listen, placeOf } = configuration;
  const about = (setting: string, path: string | undefined, kind: 'file' | 'directory'): string[] => {
    const why = path === undefined ? null : whyUnwritable(resolve(directory, path), kind);
    return why === null ? [] : [`${placeOf(setting.split('.'))}: ${why}`];
  };
  const dataPath = resolve(directory, dataDirectory);
  const isLogBesideNewData =
    !existsSync(dataPath) && dirname(resolve(directory, log.file ?? '')) === dataPath;
  const refusals = [
    ...about('dataDirectory', dataDirectory, 'directory'),
    ...(isLogBesideNewData ? [] : about('log.file', log.file, 'file')),
  ];
  const warnings = [
    ...about('backups.directory', backups?.directory, 'directory'),
    ...about('governance.report.directory', configuration.governance.report.directory, 'directory'),
  ];
  for (const [name, address] of listenersOf(listen)) {
    const server = createServer((socket) => socket.destroy());
    try {
      await once(server.listen(hostAndPort(address)), 'listening');
      await once(server.close(), 'close');
    } catch (error) {
      const text = `${placeOf(['listen', name])}: ${listenFailureText(address, error)}`;
      // The port may be held by this very node, or by the Sentinel that it is about to replace.
      if (codeOf(error) !== 'EADDRINUSE') refusals.push(text);
      else if (isFirstStart(configuration)) warnings.push(text);
      else if (name === 'peer') refusals.push(...(await upgradeRefusals(configuration)));
    }
  }
  if (refusals.length > 0) throw new ConfigurationError(refusals.join('\n  '));
  return warnings;
}
