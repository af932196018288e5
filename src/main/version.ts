/**
 * The version of the installation that runs, as its package.json says it. The package finds itself by name, so that
 * this works in a checkout, in `dist` and below `node_modules`. The file is not validated with zod, because every
 * command loads this module and has to start quickly.
 */
import { createRequire } from 'node:module';

export function polluxVersion(): string {
  const { version }: { readonly version: string } = createRequire(import.meta.url)('pollux/package.json');
  return version;
}
