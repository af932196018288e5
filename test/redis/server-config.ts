/**
 * The file of a server that is prepared from its first start. It equals what the product writes into the file of an
 * existing server: the server boots fenced, knows the standing users, and nothing in the file grants anything.
 */
import { parseGroupKey, replicaId } from '../../src/core/primitives/identifiers.ts';
import {
  derivePassword,
  HARMLESS_ADMIN_COMMANDS,
  KEEPER_USER,
  keeperRules,
  PROBE_USER,
  passwordHashRule,
  probeRules,
  restrictedRules,
} from '../../src/redis/access-rules.ts';
import { MIN_REPLICAS_OUT_OF_REACH } from '../../src/redis/limits.ts';
import { MANAGED_SETTINGS } from '../../src/redis/managed-settings.ts';

/** Passwords of version 1 are the same on every server. */
export const ANY_SERVER = {
  version: 1,
  group: parseGroupKey('main/any'),
  replica: replicaId('any'),
} as const;

export type ServerConfigOptions = {
  readonly port: number;
  readonly bind: string;
  readonly directory: string;
  readonly steeringSecret: string;
  /** Password of `default`; null when applications need none. */
  readonly applicationPassword: string | null;
  readonly blackhole?: { readonly host: string; readonly port: number };
  /** Further lines, such as persistence; they come last and win. */
  readonly extraLines?: readonly string[];
};

/** Text of a `redis.conf`. It holds hashes of passwords, never passwords. */
export function renderServerConfig(options: ServerConfigOptions): string {
  const blackhole = options.blackhole ?? { host: '127.0.0.1', port: 1 };
  const password =
    options.applicationPassword === null ? 'nopass' : passwordHashRule(options.applicationPassword);
  const standing = (name: string, rules: typeof keeperRules): string =>
    ['user', name, ...rules(derivePassword(options.steeringSecret, ANY_SERVER, name), 1)].join(' ');
  const lines = [
    `port ${options.port}`,
    `bind ${options.bind}`,
    `dir "${options.directory}"`,
    `replicaof ${blackhole.host} ${blackhole.port}`,
    `min-replicas-to-write ${MIN_REPLICAS_OUT_OF_REACH}`,
    ...MANAGED_SETTINGS.map(([name, value]) => `${name} ${value}`),
    ['user default reset on', password, '~* &* +@all', ...restrictedRules(HARMLESS_ADMIN_COMMANDS)].join(' '),
    standing(KEEPER_USER, keeperRules),
    standing(PROBE_USER, probeRules),
    ...(options.extraLines ?? []),
  ];
  return `${lines.join('\n')}\n`;
}
