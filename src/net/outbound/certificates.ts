/**
 * Certificates that are renewed on disk. A renewal writes several files, one after the other and perhaps in
 * pieces. So the former set stays in use until the files form a complete, valid set again.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { type ConnectionOptions, createSecureContext, type SecureContext } from 'node:tls';

const READ_AGAIN_AFTER_MS = 1_000;

type Pem = string | Buffer;
export type CertificateSet = { readonly ca?: Pem; readonly cert?: Pem; readonly key?: Pem };

export type RenewalLog = Record<'info' | 'warn', (fields: Record<string, unknown>, message: string) => void>;

/**
 * Returns the first certificate of a PEM file. It parses all of them, because Node silently skips authorities that
 * it cannot parse, and would then trust nobody.
 */
function firstCertificate(pem: Pem, what: string): X509Certificate {
  const blocks = String(pem)
    .split(/(?=-----BEGIN )/)
    .filter((block) => /^-----BEGIN [\w ]*CERTIFICATE/.test(block));
  try {
    for (const block of blocks) new X509Certificate(block);
    return new X509Certificate(blocks[0] ?? '');
  } catch {
    throw new Error(`the file of the ${what} is incomplete, or is not PEM`);
  }
}

/** Throws, with the reason, if the set is incomplete or not valid yet. */
export function checkedContext(set: CertificateSet): SecureContext {
  if (set.ca !== undefined) firstCertificate(set.ca, 'authorities');
  if (set.cert !== undefined) {
    const own = firstCertificate(set.cert, 'certificate');
    if (!/-----END [\w ]*KEY-----/.test(String(set.key)))
      throw new Error('the file of the key is incomplete');
    if (!own.checkPrivateKey(createPrivateKey(set.key ?? '')))
      throw new Error('the key does not belong to the certificate');
    if (Date.parse(own.validFrom) > Date.now())
      throw new Error(`the certificate is not valid before ${own.validFrom}`);
  }
  return createSecureContext(set);
}

/**
 * The files' contents as one text, for detecting a renewal. Modification times and sizes would not do: a renewal
 * may keep both, or swap a symbolic link to the directory.
 */
const textOf = ({ ca, cert, key }: CertificateSet): string => [ca, cert, key].join('\n');

/**
 * Returns a function that gives the current files and their context; both stay the same objects until a
 * renewal. An error from the first `read` is thrown to the caller. A later error is logged once.
 */
export function renewedCertificates(
  read: () => CertificateSet,
  log: RenewalLog | null,
  nowMs = () => performance.now(),
): () => { readonly files: CertificateSet; readonly context: SecureContext } {
  let inUse = read();
  let context = createSecureContext(inUse);
  let readMs = nowMs();
  let problem: string | null = null;

  const renew = (): void => {
    readMs = nowMs();
    try {
      const found = read();
      if (textOf(found) !== textOf(inUse)) {
        context = checkedContext(found);
        inUse = found;
        log?.info({ event: 'certificates.renewed' }, 'new connections use the renewed certificates');
      }
      problem = null;
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      if (why !== problem)
        log?.warn({ event: 'certificates.unusable' }, `the former certificates stay in use: ${why}`);
      problem = why;
    }
  };

  return () => {
    if (nowMs() - readMs >= READ_AGAIN_AFTER_MS) renew();
    return { files: inUse, context };
  };
}

/** `options` with a `secureContext` that is current whenever a socket is opened. A copy of the result is not renewed. */
export function withRenewedCertificates(
  options: ConnectionOptions,
  ...renewal: Parameters<typeof renewedCertificates>
): ConnectionOptions {
  const current = renewedCertificates(...renewal);
  return {
    ...options,
    get secureContext() {
      return current().context;
    },
  };
}
