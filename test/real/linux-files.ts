/** The Linux archive and the Debian package, in a minimal Debian that has no Node.js and no route out. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, it } from 'node:test';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { leftOutIf } from '../support/left-out.ts';
import { run } from '../support/tarball.ts';
import { follow, noSites } from './start-pages.ts';

/** The names of the install page's blocks. */
const FORMS = ['debian', 'archive'] as const;

/** The block of a page whose language is `sh NAME`. */
export const namedBlock = (page: string, name: string): string =>
  codeBlocksOf(readText(page)).find(({ language }) => language === `sh ${name}`)?.code ??
  assert.fail(`${page} has no block ${name}`);

export const linuxFilesIn = (release: string): string[] =>
  readdirSync(release).filter((name) => /\.(deb|tar\.gz)$/.test(name));

const inRoot = (root: string, script: string): Promise<string> =>
  run(
    root,
    'unshare',
    '--net',
    '--mount',
    'sh',
    '-ec',
    'mount -t proc proc proc; chroot . bash -ec "$0"',
    script,
  );

export function testLinuxFiles(release: string, directory: string): void {
  const minimal = join(directory, 'minimal');
  const rootOf = (form: string): string => join(directory, `root-${form}`);

  describe('in a minimal Debian', leftOutIf(noSites), () => {
    // A hook `before` would also run when a pattern selects none of these tests.
    let roots: Promise<void> | undefined;
    const install = async (): Promise<void> => {
      await run(
        directory,
        'debootstrap',
        '--variant=minbase',
        '--include=redis-server,procps',
        'bookworm',
        minimal,
      );
      await assert.rejects(inRoot(minimal, 'command -v node || command -v npm || command -v cc'));
      for (const file of linuxFilesIn(release)) cpSync(join(release, file), join(minimal, file));
      for (const form of FORMS) {
        await run(directory, 'cp', '-a', minimal, rootOf(form));
        await inRoot(rootOf(form), namedBlock('docs/guides/install.md', form));
      }
    };
    beforeEach(() => {
      roots ??= install();
      return roots;
    });

    for (const form of FORMS)
      for (const page of ['docs/start/sentinel.md', 'docs/guides/archive.md'])
        it(`minimal ${form}: ${page} works as printed`, (t) =>
          follow(t, page, () => undefined, { root: rootOf(form) }));

    it('minimal: the optional libraries load, and the bill of materials names them', async () => {
      const folder = '/usr/lib/pollux/current';
      const libraries = [
        '@platformatic/kafka',
        'rocketmq-client-nodejs',
        '@duckdb/node-api',
        '@aws-sdk/client-s3',
      ];
      const imports = libraries.map((name) => `await import("${name}");`).join(' ');
      await inRoot(
        rootOf('debian'),
        `cd ${folder}/lib/node_modules/pollux; ../../node --input-type=module -e '${imports}'`,
      );
      const bill = await inRoot(
        rootOf('debian'),
        `test -s ${folder}/LICENSE.node; cat ${folder}/sbom.cdx.json`,
      );
      const names = JSON.parse(bill).components.map(({ name }: { name: string }) => name);
      for (const name of [...libraries, 'node', 'fastify', 'preact']) assert.ok(names.includes(name), name);
      assert.ok(!names.includes('typescript'), 'it has a development dependency');
    });

    it('minimal: purging the package leaves data and secrets', async () => {
      const root = rootOf('debian');
      const kept = ['etc/pollux', 'var/lib/pollux'].map((folder) => join(root, folder));
      for (const folder of kept) {
        mkdirSync(folder, { recursive: true });
        writeFileSync(join(folder, 'file'), 'kept');
      }
      await inRoot(root, 'id pollux; dpkg --purge pollux');
      assert.ok(!existsSync(join(root, 'usr/lib/pollux')));
      for (const folder of kept) assert.equal(readFileSync(join(folder, 'file'), 'utf8'), 'kept');
    });
  });
}
