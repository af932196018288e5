/** A key with its self-signed certificate, in one PEM text. It is valid for a day. */
import { execFileSync } from 'node:child_process';

export const selfSignedPem = (): string =>
  execFileSync(
    'openssl',
    [
      'req',
      '-x509',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:prime256v1',
      '-nodes',
      '-days',
      '1',
      '-subj',
      '/CN=localhost',
      '-keyout',
      '-',
    ],
    { encoding: 'utf8', stdio: 'pipe' },
  );
