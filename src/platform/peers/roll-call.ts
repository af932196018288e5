/** Finds out which nodes of a tier still run, without taking part in that tier. */
import { randomBytes, randomUUID } from 'node:crypto';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { FEATURE_LEVEL } from '../../core/state/state-parts.ts';
import type { Logger } from '../logger.ts';
import { PROTOCOL_VERSION } from './codec.ts';
import { PEER_TIMING, type PeerAddress, type PeerTls } from './connection.ts';
import { PeerLink } from './link.ts';

type Caller = {
  readonly self: NodeName;
  readonly secret: string;
  readonly tls: PeerTls | null | undefined;
  readonly logger: Logger;
};

/**
 * The id of the tier whose node proves the peer secret at that address; null if none does within one handshake's time.
 * The caller names a tier that does not exist, so the handshake ends after the peer's proof.
 */
export function tierAt(
  peer: NodeName,
  address: PeerAddress,
  { self, ...access }: Caller,
): Promise<string | null> {
  const nobody = randomUUID();
  return new Promise((resolve) => {
    const finish = (tierId: string | null): void => {
      clearTimeout(timer);
      setImmediate(() => resolve(link.close().then(() => tierId)));
    };
    const timer = setTimeout(() => finish(null), PEER_TIMING.handshakeMs);
    const link = new PeerLink({
      ...access,
      peer,
      timing: PEER_TIMING,
      random: Math.random,
      addresses: () => [address],
      objection: () => 'otherTier',
      onRetired: () => undefined,
      onOtherTier: ({ tierId }) => finish(tierId),
      hello: () => ({
        protocolVersion: PROTOCOL_VERSION,
        node: self,
        to: peer,
        tierId: nobody,
        release: null,
        featureLevel: FEATURE_LEVEL,
        tierLevel: 0,
        admittedIndex: null,
        address: null,
        instance: nobody,
        nonce: randomBytes(32).toString('hex'),
      }),
    });
    link.start();
  });
}
