/** The release's files and the container images that the test cluster runs. */
import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { unpackFormer } from '../../real/former-build.ts';
import { LAST_RELEASE } from '../../released/releases.ts';
import { ImageStore, packInto, run } from '../../support/container-image.ts';

export const IMAGES = {
  pause: 'localhost/pause:test',
  redis: 'localhost/redis:test',
  valkey: 'localhost/valkey:test',
  pollux: 'localhost/pollux:test',
  former: 'localhost/pollux:former',
} as const;

/** The folders with each release's package and its unpacked folder `deploy`. */
export const releaseFolders = (directory: string) => ({
  present: join(directory, 'release'),
  former: join(directory, 'former-release'),
});

async function packFormer(folder: string): Promise<void> {
  const { source, remove } = unpackFormer(LAST_RELEASE.commit);
  await run('npm', '--prefix', source, 'run', '--silent', 'build');
  await packInto(folder, source);
  remove();
}

/** Builds all images, and returns their archives. `valkeyServer` has `valkey-cli` beside it. */
export async function buildImages(directory: string, valkeyServer: string): Promise<string[]> {
  const { present, former } = releaseFolders(directory);
  const store = new ImageStore(join(directory, 'podman'));
  try {
    await store.fromPrograms(IMAGES.pause, []);
    await store.fromPrograms(IMAGES.redis, ['redis-server', 'redis-cli']);
    await store.fromPrograms(IMAGES.valkey, [valkeyServer, join(dirname(valkeyServer), 'valkey-cli')]);
    await Promise.all([
      packInto(present).then(() => store.fromPackage(IMAGES.pollux, present)),
      packFormer(former).then(() => store.fromPackage(IMAGES.former, former)),
    ]);
    mkdirSync(join(directory, 'archives'));
    return await Promise.all(
      Object.entries(IMAGES).map(async ([name, image]) => {
        const archive = join(directory, 'archives', `${name}.tar`);
        await store.podman('save', '--output', archive, image);
        return archive;
      }),
    );
  } finally {
    await store.close();
  }
}
