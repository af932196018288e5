/** Finds out which nodes of a tier still run, without taking part in that tier. */
import { randomBytes, randomUUID } from 'node:crypto';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { FEATURE_LEVEL } from '../../core/state/state-parts.ts';
import type { Logger } from '../logger.ts';
import { PROTOCOL_VERSION } from './codec.ts';
import { PEER_TIMING, type PeerAddress, type PeerTls } from './connection.ts';
import type { Hello } from './handshake.ts';
import { PeerLink } from './link.ts';

export type RollCaller = {
  readonly self: NodeName;
  readonly secret: string;
  readonly tls: PeerTls | null | undefined;
  readonly logger: Logger;
};

export type RollCallAnswer =
  /** A node has proven the peer secret. Its tier is null if it has joined none yet. */
  | ({ readonly kind: 'proven' } & Pick<Hello, 'tierId' | 'featureLevel' | 'tierLevel'>)
  /** A process runs there, but the handshake has failed, as with an expired certificate or another secret. */
  | { readonly kind: 'refusing'; readonly why: string }
  /** The host has answered that nothing listens at the port. */
  | { readonly kind: 'absent' }
  /** Nothing has answered within one handshake's time. */
  | { readonly kind: 'silent' };

/** Dials a node's address. The caller names a tier that does not exist, so the handshake ends in a refusal after the proofs. */
export function callPeer(
  peer: NodeName,
  address: PeerAddress,
  { self, ...access }: RollCaller,
): Promise<RollCallAnswer> {
  const nobody = randomUUID();
  return new Promise((resolve) => {
    // A failed handshake does not end the call, because a link with permissive TLS tries plain text next.
    let failure: RollCallAnswer = { kind: 'silent' };
    const finish = (answer: RollCallAnswer): void => {
      clearTimeout(timer);
      setImmediate(() => resolve(link.close().then(() => answer)));
    };
    const proven = ({ tierId, featureLevel, tierLevel }: Hello): void =>
      finish({ kind: 'proven', tierId, featureLevel, tierLevel });
    const timer = setTimeout(() => finish(failure), PEER_TIMING.handshakeMs);
    const link = new PeerLink({
      ...access,
      peer,
      timing: PEER_TIMING,
      random: Math.random,
      addresses: () => [address],
      // Only a node that has joined no tier gets this far.
      objection: (theirs) => {
        proven(theirs);
        return 'otherTier';
      },
      onRetired: () => undefined,
      onOtherTier: proven,
      onPortClosed: () => {
        failure = { kind: 'absent' };
      },
      onTurnedAway: (why) => {
        failure = { kind: 'refusing', why };
      },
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
