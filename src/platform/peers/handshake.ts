/**
 * How two nodes prove to each other that they belong to one tier, before anything else is read:
 *
 *   dialler                      acceptor
 *   hello        ------------->
 *                <-------------  hello, proof
 *   proof        ------------->
 *                <-------------  welcome (or refused, with a code)
 *
 * A proof is an HMAC-SHA-256, keyed with the tier's secret, over the side and the exact bytes of both hellos. The nonces
 * prevent replay, the side prevents reflection, and the hellos bind the name, tier and version to the proof.
 *
 * Under TLS the proof also covers a value of the TLS session. So nobody can relay it between two sessions, not even with
 * another certificate of the same authority, and the names in the certificates need no check. Without TLS the traffic is
 * neither encrypted nor signed.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { z } from 'zod';
import { type NodeName, nodeName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { addressSchema, BASE_LEVEL, countSchema, nodeNameSchema } from '../../core/state/state-parts.ts';
import { type TierRank, tierRankSchema } from '../../core/state/tier/succession-state.ts';

const NONCE_BYTES = 32;
const PROOF_BYTES = 32;

/** The name under which `pollux serve --check` calls the node that runs on its machine. */
export const CONFIGURATION_CHECK = nodeName('pollux-serve-check');

export type Hello = {
  readonly protocolVersion: number;
  readonly node: NodeName;
  /** Whom the dialler means to reach; the acceptor repeats the name of the dialler. */
  readonly to: string;
  readonly tierId: string | null;
  /** The rank of the sender's tier, by which a replaced tier recognises its successor. A node without a tier has none. */
  readonly rank?: TierRank | undefined;
  /** The sender's version of pollux; null in a roll call. */
  readonly release: string | null;
  /** The highest feature level that the sender supports. */
  readonly featureLevel: number;
  /** The feature level that the tier uses, as far as the node knows. */
  readonly tierLevel: number;
  /** The log index that admitted the sender: 0 for a founder, and null while it has not taken part. */
  readonly admittedIndex: number | null;
  /** The sender's own peer address, for a receiver whose list of members is outdated; null in a roll call. */
  readonly address: string | null;
  /** Identifies one run of the process, to tell a reconnection from another node with the same name. */
  readonly instance: string;
  readonly nonce: string;
};

/** The defaults let the hello of any release be read, so that an old node is refused with its reason. */
const helloSchema = z.object({
  protocolVersion: z.int(),
  node: nodeNameSchema,
  to: z.string().max(LIMITS.nameCharacters),
  tierId: z.string().max(LIMITS.opaqueCharacters).nullable(),
  rank: tierRankSchema.optional(),
  release: z.string().max(LIMITS.nameCharacters).nullable().default(null),
  featureLevel: countSchema.default(0),
  tierLevel: countSchema.default(0),
  admittedIndex: countSchema.nullable().default(null),
  address: addressSchema.nullable().catch(null),
  instance: z.string().min(1).max(LIMITS.nameCharacters),
  nonce: z.string().length(NONCE_BYTES * 2),
}) satisfies z.ZodType<Hello>;

/** Why a connection between nodes was refused; both sides log the meaning. */
export const PEER_REFUSALS = {
  protocolVersion: 'the two nodes speak different versions of the peer protocol; run one release on both',
  wrongSecret: 'the two nodes do not hold the same tier secret; copy the secret of one to the other',
  needsTls: 'one of the two nodes enforces TLS, and the other has none; see docs/guides/tls.md',
  featureLevel:
    'one of the two nodes runs a release that is too old; run the newer one there. ' +
    'A tier before 0.6.0 has to finish an upgrade to 0.6.0 first, or stop all its nodes once; see docs/CHANGELOG.md',
  otherTier: 'the two nodes belong to different tiers; check addresses and data directories',
  unknownNode:
    'the node is not a member that the other knows; check the names in both configurations, or run `pollux member add`',
  retired:
    'the node was removed from the tier, or replaced by another machine; stop it, and delete its data directory',
  otherAddress:
    'the tier expects the new node at another peer address; compare its entry in `nodes` with `pollux member list`',
  otherNode: 'the address belongs to a node of another name; check the peer addresses',
  duplicateName: 'two nodes call themselves by one name; give one of them another name',
} as const;

export type PeerRefusal = keyof typeof PEER_REFUSALS;

const refusalSchema = z.object({ code: z.enum(Object.keys(PEER_REFUSALS) as [PeerRefusal]) });

export const bodyOf = (payload: Buffer): unknown => {
  try {
    return JSON.parse(payload.toString('utf8', 1));
  } catch {
    return undefined;
  }
};

/** Parses a hello frame. Null if it is invalid. */
export function readHello(payload: Buffer): Hello | null {
  const parsed = helloSchema.safeParse(bodyOf(payload));
  return parsed.success ? parsed.data : null;
}

export function readRefusal(payload: Buffer): PeerRefusal | null {
  const parsed = refusalSchema.safeParse(bodyOf(payload));
  return parsed.success ? parsed.data.code : null;
}

/** The HMAC by which one side proves that it knows the secret. `hellos` are the exact payloads that were sent. */
export function proofOf(
  secret: string,
  side: 'dialler' | 'acceptor',
  hellos: { readonly dialler: Buffer; readonly acceptor: Buffer },
  channelBinding = '',
): Buffer {
  const mac = createHmac('sha256', secret);
  mac.update(`pollux peer ${side} ${hellos.dialler.length} ${hellos.acceptor.length} `);
  return mac.update(hellos.dialler).update(hellos.acceptor).update(channelBinding).digest();
}

export const isProof = (payload: Buffer, expected: Buffer): boolean =>
  payload.length === 1 + PROOF_BYTES && timingSafeEqual(payload.subarray(1), expected);

export const areOfTwoTiers = (own: Hello, theirs: Hello): boolean =>
  own.tierId !== null && theirs.tierId !== null && own.tierId !== theirs.tierId;

/** Why two nodes must not talk to each other, apart from a wrong secret. Null if there is no such reason. */
export function objectionTo(own: Hello, theirs: Hello): PeerRefusal | null {
  if (theirs.protocolVersion !== own.protocolVersion) return 'protocolVersion';
  if (theirs.node === own.node) return 'duplicateName';
  if (theirs.featureLevel < Math.max(own.tierLevel, BASE_LEVEL) || own.featureLevel < theirs.tierLevel)
    return 'featureLevel';
  if (areOfTwoTiers(own, theirs)) return 'otherTier';
  return null;
}
