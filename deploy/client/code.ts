/**
 * Bundles the code of `pollux-client` as CommonJS, which `import`, `require`, Jest and bundlers all load. Packages that exist
 * only as ES modules become part of the bundle, because Jest cannot load them.
 */
import { join, resolve } from 'node:path';
import { type BuildOptions, build, type Metafile, type Plugin } from 'esbuild';
import { ENTRIES, OWN_DEPENDENCIES } from './manifest.ts';

/** The source files that the file of the same name in this folder replaces. */
const REPLACED = /\/(lease-thread|library-source)\.ts$/;

const replacements = (root: string): Plugin => ({
  name: 'replacements',
  setup(bundler) {
    bundler.onResolve({ filter: REPLACED }, ({ path }) => ({
      path: join(root, 'deploy/client', path.slice(path.lastIndexOf('/'))),
    }));
    // The SDK uses no schema registry. This part of Kafka's library is large, and cannot run without `import.meta`.
    bundler.onLoad({ filter: /@platformatic\/kafka\/dist\/registries\/index\.js$/ }, () => ({
      contents: '',
    }));
  },
});

const commonOptions = (root: string) =>
  ({
    absWorkingDir: root,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node20.19',
    preserveSymlinks: true,
    metafile: true,
    legalComments: 'none',
    logLevel: 'error',
  }) satisfies BuildOptions;

/** The thread cannot find packages from inside an application's bundle, so its code includes ioredis. */
async function bundleLeaseWorker(root: string): Promise<{ code: string; metafile: Metafile }> {
  const { outputFiles, metafile } = await build({
    ...commonOptions(root),
    entryPoints: ['src/sdk/lease-worker.ts'],
    // The package `debug` works without this one.
    external: ['supports-color'],
    minify: true,
    keepNames: true,
    write: false,
  });
  return { code: outputFiles.map(({ text }) => text).join(''), metafile };
}

/** Writes one file for each entry into `target`. Returns the folders of the packages whose code is in those files. */
export async function writeCode(root: string, target: string): Promise<string[]> {
  const worker = await bundleLeaseWorker(root);
  const { metafile } = await build({
    ...commonOptions(root),
    entryPoints: ENTRIES.map(({ name, module }) => ({ in: `src/${module}.ts`, out: name })),
    outdir: target,
    external: [...OWN_DEPENDENCIES, 'supports-color'],
    // This form of the package has its WebAssembly in the code, and reads no file.
    alias: { '@platformatic/wasm-utils': '@platformatic/wasm-utils/bundled' },
    define: { 'import.meta.url': 'undefined', LEASE_WORKER_CODE: JSON.stringify(worker.code) },
    plugins: [replacements(root)],
  });
  const inputs = Object.keys({ ...worker.metafile.inputs, ...metafile.inputs });
  const folders = inputs.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []);
  return [...new Set(folders)].sort().map((folder) => resolve(root, folder));
}
