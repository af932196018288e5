/** When a certificate counts as expiring. The rule is the same for the nodes' files and for what servers present. */
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { LONGEST_CHAIN } from './certificate-check.ts';

const WARNING_MS = 30 * 86_400_000;
/**
 * The alert about expiry is raised only in this last fraction of a certificate's lifetime. Short-lived
 * certificates are renewed automatically, usually when a third of their lifetime is left, and should raise no
 * alert before that.
 */
const WARNING_SHARE = 1 / 5;

export type Validity = { readonly beginsMs: number; readonly endsMs: number };

export const validityOf = ({ validFrom, validTo }: Record<'validFrom' | 'validTo', string>): Validity => ({
  beginsMs: Date.parse(validFrom),
  endsMs: Date.parse(validTo),
});

/** The wall-clock time from which the certificate counts as expiring. */
export const warningFrom = ({ beginsMs, endsMs }: Validity): number =>
  endsMs - Math.min(WARNING_MS, WARNING_SHARE * (endsMs - beginsMs));

/** Continues a sentence whose subject is the certificate. Null if its dates give no cause for an alert. */
export function expiryText(validity: Validity, wallMs: number): string | null {
  const { beginsMs, endsMs } = validity;
  if (wallMs < beginsMs) return `is not valid before ${new Date(beginsMs).toISOString()}`;
  if (wallMs < warningFrom(validity)) return null;
  return `${wallMs < endsMs ? 'expires' : 'has expired'} at ${new Date(endsMs).toISOString()}`;
}

/** The dates of the certificate that a server has presented, and then those of its authorities. */
export function presentedChain(socket: TLSSocket, wallMs: number): Validity[] {
  const chain = new Set<DetailedPeerCertificate>();
  // A root is its own issuer.
  for (
    let one = socket.getPeerCertificate(true);
    one?.valid_to !== undefined && !chain.has(one) && chain.size < LONGEST_CHAIN;
    one = one.issuerCertificate
  )
    chain.add(one);
  const all = [...chain].map((one) => validityOf({ validFrom: one.valid_from, validTo: one.valid_to }));
  // A server may send an expired cross-signed certificate that the verification has not needed.
  return socket.authorized ? all.filter(({ endsMs }) => endsMs > wallMs) : all;
}
