/**
 * Checks the strength of the secrets that an operator generates for a tier. A node refuses to found (bootstrap) a new
 * tier with weak secrets. A node of an existing tier only warns. Passwords of Redis and of Sentinel clients are not
 * checked, because applications used them before pollux was installed.
 */

import { STEERING_SETTING } from '../core/node/node-comparison.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import {
  MAKE_SECRET_COMMAND,
  weaknessOfSecret,
  weaknessOfToken,
} from '../core/primitives/secret-strength.ts';
import type { Configuration } from './config.ts';
import { secretOf } from './operator-token.ts';

export type WeakSecret = { readonly setting: string; readonly weakness: string; readonly remedy: string };

const DEMAND = `at least ${LIMITS.shortestSecretCharacters} random characters`;

/** Lists the weak secrets of a configuration. Throws ConfigurationError for a secret that cannot be read. */
export function weakSecretsOf(configuration: Configuration): readonly WeakSecret[] {
  const judged = [
    ['peerSecret', configuration.peerSecret, weaknessOfSecret],
    [STEERING_SETTING, configuration.redis?.steeringSecret, weaknessOfSecret],
    ['operatorToken', configuration.operatorToken, weaknessOfToken],
  ] as const;
  return judged.flatMap(([setting, source, weaknessOf]) => {
    if (source === undefined) return [];
    const weakness = weaknessOf(secretOf(configuration, source, setting));
    const place = 'file' in source ? `the file ${source.file}` : `the variable ${source.environment}`;
    const remedy = `put the output of \`${MAKE_SECRET_COMMAND}\` into ${place}`;
    return weakness === null ? [] : [{ setting, weakness, remedy }];
  });
}

export const weakSecretWarning = ({ setting, weakness, remedy }: WeakSecret): string =>
  `${setting} ${weakness}. An existing tier keeps running with it; docs/guides/configuration.md#secrets says how to replace it. ` +
  `A new tier needs ${DEMAND}: ${remedy}.`;

/**
 * Why this node must not found a tier, or null if it may. A tier that replaces a lost one may keep a weak
 * `steeringSecret`, because the servers' passwords are derived from it.
 */
export function foundingRefusal(weak: readonly WeakSecret[], keepsSteeringSecret: boolean): string | null {
  const refused = weak.filter(({ setting }) => !(keepsSteeringSecret && setting === STEERING_SETTING));
  if (refused.length === 0) return null;
  return [
    `no tier is founded: each secret of a new tier needs ${DEMAND}, the same on all nodes`,
    ...refused.map(({ setting, weakness, remedy }) => `  ${setting} ${weakness}: ${remedy}`),
    ...(refused.some(({ setting }) => setting === STEERING_SETTING)
      ? [
          '  If a former tier prepared your servers with this steering secret, start once with --keep-steering-secret.',
        ]
      : []),
  ].join('\n');
}
