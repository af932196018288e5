/** Completes both npm packages, after the build and the compiler have run: `dist/types` for `pollux`, and `dist/client`. */
import { join, resolve } from 'node:path';
import { writeClientPackage } from './client/package.ts';
import { writePackageTypes } from './package-types.ts';

const root = resolve(import.meta.dirname, '..');
const client = join(root, 'dist/client');

writePackageTypes(root, join(root, 'dist/types'));
await writeClientPackage(root, client);
writePackageTypes(root, join(client, 'types'));
