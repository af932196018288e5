/**
 * The secrets of a node's configuration, and the tier's first operator token.
 *
 * Every node brings a candidate for that token. The node that bootstraps the Raft group makes its own candidate the
 * valid one. A node that generated its token keeps it beside its data, where only the owner can read it. It shows the
 * token only at a terminal, because journals are kept and shipped. A token from the configuration is neither stored
 * there nor shown.
 */
import { createHash, randomBytes, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { STEERING_SETTING } from '../core/node/node-comparison.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import type { MetadataState, OperatorToken } from '../core/state/state.ts';
import { readSecret } from '../platform/secrets.ts';
import { type Configuration, ConfigurationError } from './config.ts';
import type { SecretSetting } from './config-schema.ts';

export type TokenCandidate = {
  readonly plain: string;
  /** True if the node generated the token, so that no operator has it yet. */
  readonly isMade: boolean;
  readonly record: OperatorToken;
};

/** `configuredSha256` stands for a token that this node is not given. */
export function tokenCandidate(
  configured: string | null,
  nowWallMs: number,
  configuredSha256?: string,
): TokenCandidate {
  const plain = configured ?? randomBytes(LIMITS.madeTokenBytes).toString('base64url');
  const sha256 = configuredSha256 ?? createHash('sha256').update(plain).digest('hex');
  return {
    plain,
    isMade: configured === null && configuredSha256 === undefined,
    record: { id: `admin-${randomUUID().slice(0, 8)}`, sha256, role: 'operator', createdWallMs: nowWallMs },
  };
}

export type StandardOutput = { readonly print: (line: string) => void; readonly isTerminal: boolean };

/** If the candidate has become the tier's token, tells the operator where to find it, and returns true. */
export function announceWhenValid(
  state: MetadataState,
  candidate: TokenCandidate,
  dataDirectory: string,
  { print, isTerminal }: StandardOutput,
): boolean {
  if (!state.tokens.has(candidate.record.id)) return false;
  if (!candidate.isMade) {
    print('the operator token is the one of the configuration (operatorToken)');
    return true;
  }
  const path = join(dataDirectory, 'operator-token');
  writeFileSync(path, `${candidate.plain}\n`, { mode: 0o600, flush: true });
  print(
    isTerminal
      ? `operator token (shown once, kept in ${path}): ${candidate.plain}`
      : `the operator token is in ${path}`,
  );
  return true;
}

/**
 * A warning if the configured `operatorToken` is not a valid token. The setting counts only when the Raft group is
 * bootstrapped, and an operator who changes it later may wrongly believe that the old token is revoked.
 */
export function configuredTokenWarning(
  { tokens }: MetadataState,
  { isMade, record }: TokenCandidate,
): string | null {
  if (isMade || [...tokens.values()].some(({ sha256 }) => sha256 === record.sha256)) return null;
  return (
    'operatorToken is not a token of this tier, and no node accepts it: the setting counts only when a tier is founded. ' +
    'Remove the setting, or make the token valid with `pollux tier token rotate NAME --from FILE`.'
  );
}

/** Reads a secret of one configuration; `what` names the setting for people. */
export type SecretReader = (source: SecretSetting, what: string) => string;

/**
 * Reads a secret from where the configuration names it; `what` names the setting for people. Throws ConfigurationError
 * where there is no usable secret. What a secret holds never reaches a log or an error message.
 */
export function secretOf(
  configuration: Configuration,
  source: SecretSetting,
  what: string,
  warn: (text: string, kind: 'warning' | 'flaw') => void = () => undefined,
): string {
  const read = readSecret(
    'file' in source
      ? { file: resolve(configuration.directory, source.file) }
      : { environment: source.environment, value: process.env[source.environment] },
    what === 'peerSecret' || what === STEERING_SETTING ? 'key' : 'password',
  );
  if (!read.ok) throw new ConfigurationError(`${what}: ${read.message}`);
  if (read.warning !== null) warn(`${what}: ${read.warning}`, 'warning');
  if (read.flaw !== undefined) warn(`${what}: ${read.flaw}`, 'flaw');
  return read.secret;
}
