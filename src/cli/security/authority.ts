/** A small certificate authority, so that a tier needs no `openssl`: a key and a certificate in one folder. */
// The library's dependency injection needs this polyfill first.
import 'reflect-metadata';
import { createPrivateKey, KeyObject, randomUUID, webcrypto, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { decodePem } from '../../core/primitives/saved-text.ts';
import { AUTHORITY_DAYS, AUTHORITY_FILES, CERTIFICATE_DAYS, DAY_MS } from './files.ts';

/** A certificate and its private key, both in PEM format. */
export type KeyPair = { readonly certificate: string; readonly key: string };

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
/** A certificate is valid from this long before it was made, because the clock of its host may be behind. */
const BACKDATED_MS = 3_600_000;

const newKeys = () => webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);

const pairOf = (certificate: x509.X509Certificate, key: webcrypto.CryptoKey): KeyPair => ({
  certificate: `${certificate.toString('pem')}\n`,
  key: KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' }).toString(),
});

const validity = (days: number) => ({
  notBefore: new Date(Date.now() - BACKDATED_MS),
  notAfter: new Date(Date.now() + days * DAY_MS),
});

/** Makes an authority in `folder`. Throws if the folder has one already. */
export async function createAuthority(folder: string): Promise<KeyPair> {
  const keys = await newKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    // Two authorities must differ in their names, because a node trusts both while one replaces the other.
    name: [{ CN: [`pollux authority ${randomUUID().slice(0, 8)}`] }],
    ...validity(AUTHORITY_DAYS),
    keys,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  const authority = pairOf(certificate, keys.privateKey);
  writeFileSync(join(folder, AUTHORITY_FILES.key), authority.key, { mode: 0o600, flag: 'wx', flush: true });
  writeFileSync(join(folder, AUTHORITY_FILES.certificate), authority.certificate, {
    flag: 'wx',
    flush: true,
  });
  return authority;
}

/** Throws, with the reason, if the folder holds no authority that this file can sign with. */
export function readAuthority(folder: string): KeyPair {
  const read = (file: string): string => decodePem(readFileSync(join(folder, file)), file);
  const key = createPrivateKey(read(AUTHORITY_FILES.key));
  const certificate = new X509Certificate(read(AUTHORITY_FILES.certificate));
  if (key.asymmetricKeyDetails?.namedCurve !== 'prime256v1' || !certificate.checkPrivateKey(key))
    throw new Error(`${AUTHORITY_FILES.key} is not the P-256 key of ${AUTHORITY_FILES.certificate}`);
  return {
    certificate: certificate.toString(),
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

/** A certificate with which a node serves under these hosts, and logs in at the other nodes. */
export async function issueCertificate(
  authority: KeyPair,
  node: string,
  hosts: readonly string[],
  days: number = CERTIFICATE_DAYS,
): Promise<KeyPair> {
  const issuer = new x509.X509Certificate(authority.certificate);
  const secret = createPrivateKey(authority.key).export({ type: 'pkcs8', format: 'der' });
  const keys = await newKeys();
  const names = [...new Set(hosts.map((host) => host.replace(/^\[|\]$/g, '')))];
  const certificate = await x509.X509CertificateGenerator.create({
    ...validity(days),
    subject: [{ CN: [node] }],
    issuer: issuer.subjectName,
    publicKey: keys.publicKey,
    signingKey: await webcrypto.subtle.importKey('pkcs8', secret, ALGORITHM, false, ['sign']),
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([
        x509.ExtendedKeyUsage.serverAuth,
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      new x509.SubjectAlternativeNameExtension(
        names.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return pairOf(certificate, keys.privateKey);
}
