/**
 * Builds pollux's container image with podman, in an image store that belongs to the test. No image registry is used,
 * because the base image is assembled from this machine's programs.
 */
import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { repositoryRoot } from './repository.ts';

export const run = async (command: string, ...words: readonly string[]): Promise<string> =>
  (await promisify(execFile)(command, words, { maxBuffer: 2 ** 24 })).stdout;

export type Podman = (...words: readonly string[]) => Promise<string>;

/** The base image. It also contains Redis, so the tests use it in place of the Redis image as well. */
export const BASE_IMAGE = 'localhost/base:test';
/**
 * Lowers the containers' limits on open files and processes, because podman's defaults are higher than a sandbox
 * allows.
 */
export const ULIMITS = ['--ulimit', 'nofile=4096:4096', '--ulimit', 'nproc=4096:4096'];

/**
 * The script that assembles the base image. It copies this machine's npm settings into the image, so that the image's
 * build installs from the same registry as `npm ci`.
 */
const MAKE_BASE = `
  cd "$1"; mkdir -p base/usr/bin base/usr/lib base/etc base/root context; mkdir -m 1777 base/tmp; ln -s usr/bin base/bin
  for name in node sh env cat grep ln rm sleep install redis-server redis-cli; do
    cp -L "$(type -P $name)" base/usr/bin/$name
    cp -L --parents $(ldd "$(type -P $name)" | grep -o '/[^ ]*') base
  done
  # Every real base has this part of glibc, which an addon of RocketMQ's client needs.
  cp -L --parents /lib/*/librt.so.1 base
  cp -rL "$(dirname "$(readlink -f "$(type -P npm)")")/.." base/usr/lib/npm; ln -s ../lib/npm/bin/npm-cli.js base/usr/bin/npm
  echo root:x:0:0::/root:/bin/sh >base/etc/passwd
  printf '%s\\n' "registry=$(npm config get registry)" cache=/npm-cache prefer-offline=true audit=false update-notifier=false >base/root/.npmrc
  if [ -n "$NODE_EXTRA_CA_CERTS" ]; then cp "$NODE_EXTRA_CA_CERTS" base/etc/ca.pem; echo cafile=/etc/ca.pem >>base/root/.npmrc; fi
  tar -C base -cf base.tar .
  cd "$2"; npm pack --ignore-scripts --silent --pack-destination "$1/context"`;

export async function buildImage(directory: string, image: string): Promise<Podman> {
  mkdirSync(directory);
  const podman: Podman = (...words) =>
    run(
      'podman',
      '--root',
      join(directory, 'store'),
      '--runroot',
      join(directory, 'run'),
      '--runtime',
      'runc',
      ...words,
    );
  await run('bash', '-ec', MAKE_BASE, 'base', directory, repositoryRoot);
  await podman(
    'import',
    '--change',
    'ENV=PATH=/usr/local/bin:/usr/bin',
    join(directory, 'base.tar'),
    BASE_IMAGE,
  );
  const cache = (await run('npm', 'config', 'get', 'cache')).trim();
  await podman(
    ...['build', '--isolation', 'chroot', '--format', 'docker', '--layers=false', '--pull-never', ...ULIMITS],
    ...['--volume', `${cache}:/npm-cache`, '--build-arg', `BASE=${BASE_IMAGE}`, '--tag', image],
    ...['--file', join(repositoryRoot, 'deploy/container/Containerfile'), join(directory, 'context')],
  );
  return podman;
}
