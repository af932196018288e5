/** What `pollux serve` does: one node of the tier, from its configuration file to a clean stop, or only a check of the file. */
import { blockedPortMessage, isBlockedPort } from '../core/primitives/address.ts';
import { visibleLines } from '../core/primitives/visible-text.ts';
import { standardOutput } from '../platform/line-output.ts';
import { type Configuration, ConfigurationError, hostAndPort, readConfiguration } from './config.ts';
import type { RunningNode } from './node-process.ts';
import { secretOf } from './operator-token.ts';
import { addressTableOf, redisSettingsOf, sentinelClientSettingsOf, sentinelSettingsOf } from './settings.ts';
import { foundingRefusal, weakSecretsOf, weakSecretWarning } from './weak-secrets.ts';

const print = (text: string): void => standardOutput('stdout').write(`${visibleLines(text)}\n`);
const complain = (text: string): void => standardOutput('stderr').write(`${visibleLines(text)}\n`);

/** No refusal: a node behind a proxy works on such a port, and so do clients in other languages. */
function portWarnings({ listen }: Configuration): readonly string[] {
  const { port } = hostAndPort(listen.http);
  return isBlockedPort(port) ? [`listen.http: ${blockedPortMessage(port)}`] : [];
}

/**
 * Checks a configuration without opening or changing anything. Returns a line that says what would be started; throws
 * ConfigurationError for what a start would refuse.
 */
export function checkedConfiguration(path: string, warn: (text: string) => void): string {
  const configuration = readConfiguration(path);
  const secret: Parameters<typeof redisSettingsOf>[1] = (source, what) =>
    secretOf(configuration, source, what, warn);
  secret(configuration.peerSecret, 'peerSecret');
  if (configuration.operatorToken !== undefined) secret(configuration.operatorToken, 'operatorToken');
  redisSettingsOf(configuration, secret);
  sentinelClientSettingsOf(configuration, secret);
  sentinelSettingsOf(configuration, secret);
  addressTableOf(configuration);
  // Only a start finds out whether the tier is new.
  for (const weak of weakSecretsOf(configuration)) warn(weakSecretWarning(weak));
  for (const warning of portWarnings(configuration)) warn(warning);
  const { node, nodes, dataDirectory, listen } = configuration;
  const names = nodes.map(({ name }) => name).join(', ');
  return `${path} can be used: ${node} of ${names}; data in ${dataDirectory}, HTTP on ${listen.http}, peers on ${listen.peer}`;
}

/** Exit codes of `serve`: 1 for a process that had to end, 2 for a configuration that cannot be used. */
const EXIT_FATAL = 1;
const EXIT_CONFIGURATION = 2;
/** A stop that takes longer than this is ended as it is; the log is safe at any moment. */
const STOP_TIMEOUT_MS = 5_000;

/** Opens nothing, listens nowhere, and leaves the data directory alone. */
export function checkOnly(path: string): number {
  try {
    print(checkedConfiguration(path, complain));
    return 0;
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    complain(`pollux serve: ${error.message}`);
    return EXIT_CONFIGURATION;
  }
}

export type ServeOptions = {
  readonly config: string;
  readonly rejoin?: true;
  readonly keepSteeringSecret?: true;
};

export async function serveNode({ config, rejoin, keepSteeringSecret }: ServeOptions): Promise<number> {
  let ended: (code: number) => void = () => undefined;
  const end = new Promise<number>((resolve) => {
    ended = resolve;
  });
  const fail = (message: string, code: number): void => {
    complain(`pollux serve: ${message}`);
    ended(code);
  };
  let node: RunningNode;
  try {
    const configuration = readConfiguration(config);
    const weak = weakSecretsOf(configuration);
    const { startNode } = await import('./node-process.ts');
    node = await startNode(configuration, {
      print,
      isTerminal: process.stdout.isTTY === true,
      warnings: [...weak.map(weakSecretWarning), ...portWarnings(configuration)],
      mayFound: () => {
        const refusal = foundingRefusal(weak, keepSteeringSecret === true);
        if (refusal !== null) fail(refusal, EXIT_CONFIGURATION);
        return refusal === null;
      },
      onFatal: (message) => fail(message, EXIT_FATAL),
      isReplacement: rejoin === true,
    });
  } catch (error) {
    const expected = error instanceof ConfigurationError;
    complain(`pollux serve: ${error instanceof Error ? error.message : String(error)}`);
    return expected ? EXIT_CONFIGURATION : EXIT_FATAL;
  }
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => ended(0));
  const code = await end;
  setTimeout(() => process.exit(code), STOP_TIMEOUT_MS).unref();
  await node.stop(code === 0);
  return code;
}
