/** What the HTTP listener needs for the console: its files, and the origins under which people open it. */

import { createRequire } from 'node:module';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import type { TierMember } from '../core/state/state.ts';
import { originsOfNode } from '../http/browsers.ts';
import { type ConsoleFiles, readConsoleFiles } from '../http/console-files.ts';
import type { HttpListenerPorts } from '../http/endpoint.ts';
import { resolver } from '../net/outbound/resolver.ts';
import type { Logger } from '../platform/logger.ts';
import type { Configuration } from './config.ts';
import { hostAndPort } from './config-schema.ts';

/** Reads the web console's files. Returns null if they are missing, and the node then runs without a console. */
function installedConsole(logger: Pick<Logger, 'warn'>): ConsoleFiles | null {
  const root = dirname(createRequire(import.meta.url).resolve('pollux/package.json'));
  try {
    return readConsoleFiles(join(root, 'dist/console'));
  } catch (error) {
    logger.warn({ err: error }, 'the files of the console cannot be read, so this node serves none');
    return null;
  }
}

/**
 * The origins of the nodes, and those listed in `console.origins`. A node also counts under the IP
 * addresses that its `peer` host resolved to when this node dialled it.
 */
function ownOrigins(
  nodes: readonly TierMember[],
  { console: section }: Pick<Configuration, 'console'>,
): string[] {
  const ofNodes = nodes.flatMap(({ httpUrl, addresses }) => {
    const hosts = addresses === undefined ? [] : [hostAndPort(addresses.peer).host];
    return originsOfNode({
      httpUrl,
      otherHosts: hosts.flatMap((host) => [host, ...resolver.knownAddresses(host)]),
    });
  });
  return [...ofNodes, ...(section?.origins ?? []).map((url) => new URL(url).origin)];
}

export const isOwnOrigin = (
  nodes: readonly TierMember[],
  configuration: Pick<Configuration, 'console'>,
  origin: string,
): boolean => ownOrigins(nodes, configuration).includes(origin);

export const consoleSettingsOf = (
  configuration: Configuration,
  nodes: HttpListenerPorts['nodes'],
  logger: Pick<Logger, 'warn'>,
): NonNullable<HttpListenerPorts['console']> => ({
  files: installedConsole(logger),
  isOwnOrigin: (origin) => isOwnOrigin(nodes(), configuration, origin),
  isOwnHost: (name) =>
    name === hostname().toLowerCase() ||
    ownOrigins(nodes(), configuration).some((origin) => new URL(origin).hostname.replace(/\.$/, '') === name),
});
