/** Finds and loads packages that an application may not have. A bundler follows none of these calls, and so demands none of them. */
import { createRequire } from 'node:module';

/** CommonJS, whether it comes from a bundler or is `pollux-client` itself, has no `import.meta`, but has its own `require`. */
const ownRequire = (): NodeJS.Require =>
  import.meta.url === undefined ? require : createRequire(import.meta.url);

/** Throws if the package is missing. */
export const requirePackage = <Exports>(name: string): Exports => ownRequire()(name);

/** Does not load the package, which would hold the application's thread for a large part of a second. */
export function isInstalled(name: string): boolean {
  try {
    ownRequire().resolve(name);
    return true;
  } catch {
    return false;
  }
}
