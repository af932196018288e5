/** The bundle that the build has made of `main.tsx`. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { gzipSync } from 'node:zlib';
import { repositoryRoot } from '../support/repository.ts';

/** About a second at 1 Mbit/s. It leaves room for some pages, but not for a library that is bundled by mistake. */
const LIMIT_BYTES = 136_000;

it('the console weighs under 136 kB compressed, and names only its own assets, by their hashes', (t) => {
  const folder = join(repositoryRoot, 'dist/console');
  const assets = readdirSync(join(folder, 'assets')).map((name) => `assets/${name}`);
  const page = readFileSync(join(folder, 'index.html'), 'utf8');
  const named = [...page.matchAll(/(?:src|href)="([^"]*)"/g)].map(([, name]) => name);
  assert.deepEqual(named.sort(), assets.sort());
  for (const asset of assets) assert.match(asset, /-[A-Z0-9]{8}\.(js|css|svg)$/);
  const bytes = ['index.html', ...assets].reduce(
    (sum, file) => sum + gzipSync(readFileSync(join(folder, file))).length,
    0,
  );
  t.diagnostic(`${bytes} bytes with gzip`);
  assert.ok(bytes < LIMIT_BYTES, `${bytes} bytes`);
});
