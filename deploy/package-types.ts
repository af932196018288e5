/**
 * Writes the declarations that belong into an npm package: those that an entry of `exports` reaches. The compiler leaves
 * the endings `.ts` in their imports; a package has no such files, so they become `.js` here.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { z } from 'zod';

const RELATIVE_IMPORT = /(?<=(?:\bfrom |\bimport |\bimport\()["'])(\.{1,2}\/[^"']+)\.ts(?=["'])/g;

const manifestSchema = z.object({
  exports: z.record(z.string(), z.union([z.string(), z.object({ types: z.string() })])),
});

export function writePackageTypes(root: string, target: string): void {
  const { exports } = manifestSchema.parse(JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')));
  rmSync(target, { recursive: true, force: true });
  const reached = new Set(
    Object.values(exports).flatMap((entry) =>
      typeof entry === 'string' ? [] : [relative('dist/types', entry.types)],
    ),
  );
  // A set also yields what is added while it is walked.
  for (const file of reached) {
    const text = readFileSync(join(root, 'dist/src', file), 'utf8');
    for (const [, imported = ''] of text.matchAll(RELATIVE_IMPORT)) {
      reached.add(join(dirname(file), `${imported}.d.ts`));
    }
    mkdirSync(join(target, dirname(file)), { recursive: true });
    writeFileSync(join(target, file), text.replaceAll(RELATIVE_IMPORT, '$1.js'));
  }
}
