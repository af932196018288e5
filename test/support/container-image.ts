/**
 * Builds container images with podman, in an image store that belongs to the test. No image registry is used, because
 * the base images are assembled from this machine's programs.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { repositoryRoot } from './repository.ts';

export const run = async (command: string, ...words: readonly string[]): Promise<string> =>
  (await promisify(execFile)(command, words, { maxBuffer: 2 ** 24 })).stdout;

const NODE_IMAGE = 'localhost/node:test';
/** The programs that the chart's scripts expect in every image. */
const SHELL_TOOLS = 'sh env cat grep sed ln mv rm sleep install timeout printenv sha256sum'.split(' ');
/**
 * Lowers the containers' limits on open files and processes, because podman's defaults are higher than a sandbox
 * allows.
 */
export const ULIMITS = ['--ulimit', 'nofile=4096:4096', '--ulimit', 'nproc=4096:4096'];

/** The script that copies programs with their libraries into a new root. Its arguments are that root, and the programs. */
const COPY_PROGRAMS = `
  cd "$1"; shift; mkdir -p usr/bin usr/lib etc root; mkdir -m 1777 tmp; ln -s usr/bin bin; chmod 755 .
  echo root:x:0:0::/root:/bin/sh >etc/passwd
  for name in "$@"; do
    cp -L "$(type -P "$name")" "usr/bin/$(basename "$name")"
    cp -L --parents $(ldd "$(type -P "$name")" | grep -o '/[^ ]*') .
  done
  # Every real base has these parts of glibc, which addons load.
  cp -L --parents /lib/*/{librt.so.1,libdl.so.2,libpthread.so.0} .`;

/** Adds npm with this machine's settings, so that the image's build installs from the same registry as `npm ci`. */
const ADD_NPM = `
  cp -rL "$(dirname "$(readlink -f "$(type -P npm)")")/.." usr/lib/npm; ln -s ../lib/npm/bin/npm-cli.js usr/bin/npm
  printf '%s\\n' "registry=$(npm config get registry)" cache=/npm-cache prefer-offline=true audit=false update-notifier=false >root/.npmrc
  if [ -n "$NODE_EXTRA_CA_CERTS" ]; then cp "$NODE_EXTRA_CA_CERTS" etc/ca.pem; echo cafile=/etc/ca.pem >>root/.npmrc; fi`;

/** Packs a built checkout into `folder`, and unpacks the package's folder `deploy` there, as the manual does. */
export async function packInto(folder: string, checkout = repositoryRoot): Promise<void> {
  mkdirSync(folder, { recursive: true });
  const script = `cd "$2"; npm pack --ignore-scripts --silent --pack-destination "$1"
    cd "$1"; tar -xzf pollux-[0-9]*.tgz --strip-components=1 package/deploy`;
  await run('bash', '-ec', script, 'pack', folder, checkout);
}

export class ImageStore {
  readonly #directory: string;
  #nodeImage: Promise<void> | undefined;

  constructor(directory: string) {
    this.#directory = directory;
    mkdirSync(directory, { recursive: true });
  }

  podman(...words: readonly string[]): Promise<string> {
    const store = ['--root', join(this.#directory, 'store'), '--runroot', join(this.#directory, 'run')];
    return run('podman', ...store, '--runtime', 'runc', ...words);
  }

  /** An image with a shell and these programs. Its default command only sleeps. */
  async fromPrograms(image: string, programs: readonly string[], moreScript = ''): Promise<void> {
    const root = mkdtempSync(join(this.#directory, 'root-'));
    const script = `${COPY_PROGRAMS}\n${moreScript}\ntar -cf "$PWD.tar" .`;
    await run('bash', '-ec', script, 'copy', root, ...SHELL_TOOLS, ...programs);
    const changes = ['ENV=PATH=/usr/local/bin:/usr/bin', 'CMD=["sleep","infinity"]'];
    await this.podman('import', ...changes.flatMap((one) => ['--change', one]), `${root}.tar`, image);
  }

  /** Builds pollux's image from a folder that `packInto` has filled, with the package's own Containerfile. */
  async fromPackage(image: string, folder: string): Promise<void> {
    this.#nodeImage ??= this.fromPrograms(NODE_IMAGE, ['node'], ADD_NPM);
    await this.#nodeImage;
    const cache = (await run('npm', 'config', 'get', 'cache')).trim();
    await this.podman(
      ...[
        'build',
        '--isolation',
        'chroot',
        '--format',
        'docker',
        '--layers=false',
        '--pull-never',
        ...ULIMITS,
      ],
      ...['--volume', `${cache}:/npm-cache`, '--build-arg', `BASE=${NODE_IMAGE}`, '--tag', image],
      ...['--file', join(folder, 'deploy/container/Containerfile'), folder],
    );
  }

  /** Ends the store's containers, and unmounts the store so that its directory can be removed. */
  async close(): Promise<void> {
    await this.podman('rm', '--all', '--force', '--time', '0');
    await run('umount', join(this.#directory, 'store/overlay')).catch(() => 'podman has unmounted it');
  }
}
