/**
 * Which nodes to contact, and with which token. Options take precedence over environment variables. The
 * token itself is never taken from the command line, where every user of the machine could read it.
 */

import { readFileSync } from 'node:fs';
import { CommanderError } from 'commander';
import { messageOf } from '../core/primitives/error-message.ts';
import { decodePem, decodeText, UNDECODED, UNDECODED_BYTES } from '../core/primitives/saved-text.ts';
import { checkedContext } from '../net/outbound/certificates.ts';
import { fetchThrough } from '../net/outbound/fetch.ts';
import { resolver } from '../net/outbound/resolver.ts';
import type { AdminClientOptions } from '../sdk/admin-client.ts';
import { readNodeUrl } from './option-values.ts';
import { EXIT } from './outcome.ts';
import type { CliIo } from './terminal.ts';

export const DEFAULT_NODE = 'http://127.0.0.1:7400';
/** The maximum length of a token. A longer text means that the wrong file was named. */
const LONGEST_TOKEN = 1_024;
const MOST_NODES = 16;

export type ConnectionOptions = {
  readonly node?: readonly string[];
  readonly tokenFile?: string;
  readonly caFile?: string;
  /** How long to wait for each node's answer, in milliseconds. */
  readonly timeout: number;
};

export const usage = (message: string): CommanderError =>
  new CommanderError(EXIT.usage, 'pollux.usage', message);

/** Builds the client's options from the command line and the environment. Throws CommanderError on wrong usage. */
export function connectionOf(io: CliIo, options: ConnectionOptions): AdminClientOptions {
  const nodes = options.node ?? nodesOfEnvironment(io.env['POLLUX_NODES']);
  if (nodes.length > MOST_NODES)
    throw usage(`${nodes.length} nodes are given; at most ${MOST_NODES} can be asked`);
  return {
    nodes,
    token: tokenOf(io, options.tokenFile),
    timeoutMs: options.timeout,
    fetch: fetchOf(io, options.caFile),
  };
}

/** With an authority of its own, the command trusts no other. */
function fetchOf(io: CliIo, option: string | undefined): typeof fetch {
  const source = option === undefined ? 'POLLUX_CA_FILE' : '--ca-file';
  const file = option ?? io.env['POLLUX_CA_FILE'];
  if (file === undefined || file === '') return io.fetch;
  try {
    const secureContext = checkedContext({ ca: decodePem(readFileSync(file)) });
    return fetchThrough(resolver, { tls: { secureContext } });
  } catch (error) {
    throw usage(`${source}: cannot use ${file}: ${messageOf(error)}`);
  }
}

export function nodesOfEnvironment(text: string | undefined): readonly string[] {
  const named = (text ?? '').split(',').filter((part) => part.trim() !== '');
  try {
    return named.length === 0 ? [DEFAULT_NODE] : named.map((part) => readNodeUrl(part.trim()));
  } catch (error) {
    throw error instanceof CommanderError ? usage(`POLLUX_NODES: ${error.message}`) : error;
  }
}

function tokenOf(io: CliIo, file: string | undefined): string | null {
  if (file !== undefined) return tokenInFile(file, '--token-file');
  const { POLLUX_TOKEN: token, POLLUX_TOKEN_FILE: named } = io.env;
  if (token !== undefined && token !== '') return tokenOfText(token, 'POLLUX_TOKEN');
  return named === undefined || named === '' ? null : tokenInFile(named, 'POLLUX_TOKEN_FILE');
}

export function tokenInFile(file: string, source: string): string {
  let text: string;
  try {
    text = decodeText(readFileSync(file));
  } catch (error) {
    throw usage(`${source}: cannot read ${file}: ${error instanceof Error ? error.message : String(error)}`);
  }
  if (UNDECODED.test(text)) throw usage(`${source}: ${file} has ${UNDECODED_BYTES}`);
  return tokenOfText(text, `${source}: ${file}`);
}

/** The error never quotes the input, because text that is not a token may be some other secret. */
export function tokenOfText(text: string, source: string): string {
  const token = text.trim();
  if (!/^[\x21-\x7e]+$/.test(token) || token.length > LONGEST_TOKEN) {
    throw usage(
      `${source} does not hold a token: expected one line of 1 to ${LONGEST_TOKEN} visible characters`,
    );
  }
  return token;
}
