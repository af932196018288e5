/**
 * Validates a set of TLS files: the CA certificates, a certificate and its key. Without this check, a bad
 * file would fail only at the next handshake, with an error that names no file.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { createSecureContext } from 'node:tls';

type Pem = string | Buffer;
export type CertificateSet = { readonly ca?: Pem; readonly cert?: Pem; readonly key?: Pem };

/** The object identifiers of the extended key usages. */
const USES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;
export const LONGEST_CHAIN = 8;
const CERTIFICATE_START = /(?=-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE)/;

export type Demands = {
  readonly uses?: readonly (keyof typeof USES)[];
  /**
   * Whether the peer trusts the same CA certificates as this side. If so, this side's certificate must chain
   * to one of them.
   */
  readonly isMutual?: boolean;
  /**
   * The host names and IP addresses that clients connect to, and that the certificate must therefore name.
   */
  readonly hosts?: readonly string[];
};

export type CertificateFault = {
  readonly file: keyof CertificateSet;
  readonly kind: 'unreadable' | 'use' | 'chain' | 'host' | 'validity';
  /** The description of the fault. It continues a sentence whose subject is the file's name. */
  readonly text: string;
};

/** A certificate that has to be valid for connections to work, and the file that holds it. */
type Relied = { readonly file: 'ca' | 'cert'; readonly certificate: X509Certificate };

/**
 * Returns the certificates of a PEM file, or an error message. Every certificate is parsed here, because
 * Node.js silently skips CA certificates that it cannot parse.
 */
function certificatesIn(pem: Pem | undefined): X509Certificate[] | string {
  if (pem === undefined) return [];
  const text = String(pem);
  if (!CERTIFICATE_START.test(text))
    return `holds no certificate in PEM format; ${text.includes('PRIVATE KEY') ? 'it holds a key' : 'openssl converts DER and PKCS #12'}`;
  try {
    const blocks = text.split(new RegExp(`^${CERTIFICATE_START.source}`, 'm'));
    return blocks.filter((block) => CERTIFICATE_START.test(block)).map((block) => new X509Certificate(block));
  } catch {
    return 'holds a certificate that was cut short, indented or edited; copy it again';
  }
}

function keyIn(pem: Pem = ''): KeyObject | string {
  if (/BEGIN ENCRYPTED|,ENCRYPTED/.test(String(pem)))
    return 'needs a passphrase; `openssl pkey -in FILE` prints the key without one';
  try {
    return createPrivateKey(pem);
  } catch {
    return 'holds no complete private key in PEM format';
  }
}

function parsed(set: CertificateSet): CertificateFault | Record<Relied['file'], Relied[]> {
  const unreadable = (file: CertificateFault['file'], text: string): CertificateFault => ({
    file,
    kind: 'unreadable',
    text,
  });
  const ca = certificatesIn(set.ca);
  const cert = certificatesIn(set.cert);
  if (typeof ca === 'string') return unreadable('ca', ca);
  if (typeof cert === 'string') return unreadable('cert', cert);
  if (cert[0] !== undefined) {
    const key = keyIn(set.key);
    if (typeof key === 'string') return unreadable('key', key);
    if (!cert[0].checkPrivateKey(key)) return unreadable('key', 'does not belong to the first certificate');
    try {
      createSecureContext({ cert: set.cert, key: set.key });
    } catch (error) {
      return unreadable('cert', `is refused by TLS (${error instanceof Error ? error.message : error})`);
    }
  }
  return {
    ca: ca.map((certificate) => ({ file: 'ca', certificate })),
    cert: cert.map((certificate) => ({ file: 'cert', certificate })),
  };
}

const isRoot = ({ certificate: { subject, issuer } }: Relied): boolean => subject === issuer;
const isValid = ({ certificate: { validFrom, validTo } }: Relied, wallMs: number): boolean =>
  Date.parse(validFrom) <= wallMs && wallMs <= Date.parse(validTo);
const oneLine = (name = ''): string => name.replaceAll('\n', ', ');

/**
 * Returns the chain from `first` up to a trusted root, or null if there is none. Issuers are matched by
 * signature as well as by name, because a new CA often has the same name as the old one.
 */
function pathToRoot(first: Relied, candidates: readonly Relied[], length = 1): Relied[] | null {
  const { certificate } = first;
  if (
    isRoot(first) &&
    candidates.some((one) => one.file === 'ca' && one.certificate.raw.equals(certificate.raw))
  )
    return [first];
  for (const next of length < LONGEST_CHAIN ? candidates : []) {
    const issuer = next.certificate;
    const hasSigned =
      next !== first &&
      (issuer.ca || isRoot(next)) &&
      certificate.checkIssued(issuer) &&
      certificate.verify(issuer.publicKey);
    const rest = hasSigned ? pathToRoot(next, candidates, length + 1) : null;
    if (rest !== null) return [first, ...rest];
  }
  return null;
}

function demandFaults(chain: readonly Relied[], { uses = [], hosts = [] }: Demands): CertificateFault[] {
  const own = chain[0]?.certificate;
  if (own === undefined) return [];
  const unnamed = hosts.filter(
    (host) => (isIP(host) === 0 ? own.checkHost(host) : own.checkIP(host)) === undefined,
  );
  return [
    // Check the whole chain, because the extended key usages of a CA restrict all certificates below it.
    ...chain.flatMap(({ file, certificate: { keyUsage, subject } }) =>
      uses
        .filter((use) => keyUsage?.includes(USES[use]) === false)
        .map((use) => ({
          file,
          kind: 'use' as const,
          text: `needs the extended key usage ${use} too, which ${oneLine(subject)} lacks`,
        })),
    ),
    ...unnamed.map((host) => ({
      file: 'cert' as const,
      kind: 'host' as const,
      text: `does not name ${host}, so clients that connect to that host refuse it`,
    })),
  ];
}

export function checkCertificateSet(
  set: CertificateSet,
  demands: Demands,
  wallMs: number,
): { readonly faults: readonly CertificateFault[]; readonly relied: readonly Relied[] } {
  const files = parsed(set);
  if ('text' in files) return { faults: [files], relied: [] };
  const [own, ...intermediates] = files.cert;
  const lifeLeft = (one: Relied): number => (isValid(one, wallMs) ? Date.parse(one.certificate.validTo) : 0);
  const candidates = [...files.ca, ...intermediates].sort((one, other) => lifeLeft(other) - lifeLeft(one));
  const root = candidates.find((one) => one.file === 'ca' && isRoot(one));
  const path = own === undefined ? null : pathToRoot(own, candidates);
  // Without a chain of our own, it is unknown which root has signed the peer's certificate. Assume the root
  // that expires last.
  const relied = path ?? [...(root ? [root] : []), ...files.cert];
  const faults = demandFaults(path ?? files.cert, demands);
  if (files.ca.length > 0 && root === undefined)
    faults.push({
      file: 'ca',
      kind: 'chain',
      text: 'holds no root certificate, and an intermediate alone verifies nothing; append its root',
    });
  else if (demands.isMutual && own !== undefined && path === null)
    faults.push({
      file: 'cert',
      kind: 'chain',
      text: `is signed by ${oneLine(own.certificate.issuer)}, which leads to no trusted root; append the intermediates to it, or the root to the authorities`,
    });
  for (const {
    file,
    certificate: { validFrom, validTo },
  } of relied.filter((one) => !isValid(one, wallMs)))
    faults.push({
      file,
      kind: 'validity',
      text: `is valid only from ${validFrom} to ${validTo}; renew it, or set this machine's clock`,
    });
  return { faults, relied };
}
