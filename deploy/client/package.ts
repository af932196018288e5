/** Writes the folder that `npm pack` turns into the package `pollux-client`. It needs no declarations, and writes none. */
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { writeCode } from './code.ts';
import { manifestOf } from './manifest.ts';

const bundledSchema = z.object({ name: z.string(), version: z.string(), license: z.string() });

/** The licences of the bundled packages require that their texts go along with the code. */
function noticeOf(folder: string): string {
  const { name, version, license } = bundledSchema.parse(
    JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')),
  );
  const texts = readdirSync(folder)
    .filter((file) => /^(licen[cs]e|notice)/i.test(file))
    .map((file) => readFileSync(join(folder, file), 'utf8').trim());
  return [`===== ${name} ${version} (${license})`, ...texts].join('\n\n');
}

export async function writeClientPackage(root: string, target: string): Promise<void> {
  rmSync(target, { recursive: true, force: true });
  mkdirSync(target, { recursive: true });
  const bundled = await writeCode(root, target);
  writeFileSync(join(target, 'package.json'), `${JSON.stringify(manifestOf(root), null, 2)}\n`);
  writeFileSync(join(target, 'THIRD-PARTY-LICENSES'), `${bundled.map(noticeOf).join('\n\n')}\n`);
  copyFileSync(join(root, 'LICENSE'), join(target, 'LICENSE'));
  copyFileSync(join(root, 'deploy/client/README.md'), join(target, 'README.md'));
}
