/** The part of `serve --check` that keeps an operator from restarting one node into a tier which is too old for this release. */
import { nodeName } from '../core/primitives/identifiers.ts';
import { BASE_LEVEL, FEATURE_LEVEL } from '../core/state/state-parts.ts';
import { isBelowBaseLevel } from '../core/state/tier/upgrade.ts';
import { CONFIGURATION_CHECK } from '../platform/peers/handshake.ts';
import { callPeer } from '../platform/peers/roll-call.ts';
import type { Configuration } from './config.ts';
import { hostAndPort } from './config-schema.ts';
import { rollCallerOf } from './roll-caller.ts';

/** Asks the node that runs on this machine, because it holds the lock of the data directory. */
export async function upgradeRefusals(configuration: Configuration): Promise<readonly string[]> {
  const address = hostAndPort(configuration.listen.peer);
  const running = await callPeer(
    nodeName(configuration.node),
    address,
    rollCallerOf(configuration, CONFIGURATION_CHECK),
  );
  if (running.kind !== 'proven' || running.featureLevel >= FEATURE_LEVEL) return [];
  if (!isBelowBaseLevel({ tierId: running.tierId, featureLevel: running.tierLevel })) return [];
  const rolling =
    running.featureLevel < BASE_LEVEL
      ? 'Upgrade the tier to 0.6.0 first, and finish that upgrade'
      : 'Run `pollux tier upgrade finish` first';
  return [
    `The node that runs here belongs to a tier of feature level ${running.tierLevel}, and this release can replace one node at a time only from level ${BASE_LEVEL} on. ` +
      `${rolling}. Or stop all nodes, and then start them with this release; see docs/CHANGELOG.md.`,
  ];
}
