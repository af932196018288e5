/** Certificates for tests, as `NAME.pem` and `NAME.key` in one directory. */

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PeerTls } from '../../src/platform/peers/connection.ts';

/** Without `by` it makes an authority. A certificate names `name`, and no address. */
export function issue(directory: string, name: string, by?: string): void {
  const signed = by === undefined ? '' : ` -CA ${by}.pem -CAkey ${by}.key -addext basicConstraints=CA:FALSE`;
  const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1 -subj /CN=${name} -keyout ${name}.key -out ${name}.pem${signed}`;
  execFileSync('openssl', words.split(' '), { cwd: directory, stdio: 'pipe' });
}

/** What a client needs to connect as `name`, and to trust the authority `ca`. */
export const certificatesOf = (directory: string, name: string) => ({
  ca: readFileSync(join(directory, 'ca.pem')),
  cert: readFileSync(join(directory, `${name}.pem`)),
  key: readFileSync(join(directory, `${name}.key`)),
});

/** Lines for a Redis server that shows the certificate `server`. */
export const tlsConfig = (directory: string, port: number, trusted = 'ca'): readonly string[] => [
  `tls-port ${port}`,
  `tls-cert-file ${directory}/server.pem`,
  `tls-key-file ${directory}/server.key`,
  `tls-ca-cert-file ${directory}/${trusted}.pem`,
];

/** Mutual TLS at a peer port, with the certificate `name` of this folder. */
export function peerTlsOf(directory: string, mode: PeerTls['mode'], name = 'node'): PeerTls {
  const files = certificatesOf(directory, name);
  const dialOptions = { ...files, checkServerIdentity: () => undefined };
  return { mode, clientCertificates: 'require', certificates: () => files, dialOptions };
}
