/** What is read alike when fixtures are made and when they are tested: data directories in archives, metric pages. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { selfSignedPem } from '../support/self-signed.ts';

/** LevelDB's own diary names paths of the machine, and nothing reads it. */
const LEFT_OUT = ['--exclude=LOG', '--exclude=LOG.old'];
const ALIKE = ['--sort=name', '--mtime=@0', '--owner=0', '--group=0', '--numeric-owner'];

/** Packs the folders `names` below `directory`. */
export const packDirectory = (directory: string, archive: string, names = ['data']): void => {
  execFileSync('tar', ['-czf', archive, ...ALIKE, ...LEFT_OUT, '-C', directory, ...names]);
};

export function unpackDirectory(archive: string, directory: string): void {
  mkdirSync(directory, { recursive: true });
  execFileSync('tar', ['-xzf', archive, '--no-same-owner', '-C', directory]);
}

export const metricTypes = (page: string): ReadonlyMap<string, string> =>
  new Map([...page.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name = '', type = '']) => [name, type]));

/** What the build says of a configuration whose secrets are there; throws unless `serve --check` ends with 0. */
export function checkConfiguration(entry: string, file: string, directory: string): string {
  mkdirSync(directory, { recursive: true });
  copyFileSync(file, path.join(directory, 'configuration.yaml'));
  writeFileSync(path.join(directory, 'certificate.pem'), selfSignedPem());
  writeFileSync(path.join(directory, 'secret'), 'a-secret-of-a-released-tier-0123456789\n', { mode: 0o600 });
  const line = [
    entry,
    'serve',
    '--config',
    path.join(directory, 'configuration.yaml'),
    '--check',
    '--rejoin',
    '--keep-steering-secret',
    '--auto-declare',
  ];
  const env = {
    ...process.env,
    RELEASED_SECRET: 'a-secret-of-a-released-tier-9876543210',
    RELEASED_WEBHOOK: 'https://alerts.example.com/operators',
  };
  return execFileSync(process.execPath, line, { encoding: 'utf8', env });
}
