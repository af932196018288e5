/** The program of an earlier release, built out of the history of this repository. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { buildSync } from 'esbuild';
import type { Machine } from '../support/machine.ts';
import { polluxEntry } from '../support/pollux-process.ts';
import { repositoryRoot } from '../support/repository.ts';

export type FormerBuild = {
  /** The file of its command `pollux`. */
  readonly entry: string;
  /** The modules behind its package's exports. */
  readonly packageFile: (entry: 'sdk' | 'admin' | 'contract') => string;
  remove(): void;
};

const packages = path.join(repositoryRoot, 'node_modules');

const git = (...line: readonly string[]): Buffer =>
  execFileSync('git', ['-C', repositoryRoot, ...line], {
    maxBuffer: 1 << 30,
    stdio: ['ignore', 'pipe', 'pipe'],
  });

/** Why a release cannot be built here; null where it can. */
export function whyNoFormer(release: string): string | null {
  try {
    git('cat-file', '-e', `${release}^{commit}`);
    return null;
  } catch {
    return `this checkout has no history that reaches ${release}; in a shallow clone, 'git fetch --unshallow' brings it`;
  }
}

/** `release` is a commit. It uses the packages of this checkout, so each package that it imports has to stay installed. */
export function unpackFormer(
  release: string,
  ...paths: readonly string[]
): { readonly source: string; remove(): void } {
  const directory = mkdtempSync(path.join(tmpdir(), `pollux-${release}-`));
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  process.once('exit', remove);
  const source = path.join(directory, 'source');
  mkdirSync(source);
  execFileSync('tar', ['-x', '-C', source], { input: git('archive', release, ...paths) });
  symlinkSync(packages, path.join(source, 'node_modules'));
  return { source, remove };
}

/** The bundles, of which a release may lack some. A worker thread's bundle has the name by which its parent starts it. */
const ENTRY_POINTS = {
  pollux: 'src/main/pollux.ts',
  sdk: 'src/sdk/index.ts',
  admin: 'src/sdk/admin-client.ts',
  contract: 'src/contract/index.ts',
  'governance-worker': 'src/main/governance-worker.ts',
  'lease-worker': 'src/sdk/lease-worker.ts',
};

/** Bundled without a check of types, which were checked when it was released. It has no console. */
export function buildFormer(release: string): FormerBuild {
  const { source, remove } = unpackFormer(release, 'src', 'deploy', 'package.json', 'tsconfig.json');
  // Older releases have the clients' table of endpoints among their sources.
  const generator = path.join(source, 'deploy/request-lines.ts');
  if (existsSync(generator)) execFileSync(process.execPath, ['--import', 'tsx', generator], { cwd: source });
  const outdir = path.join(source, 'dist');
  buildSync({
    absWorkingDir: source,
    entryPoints: Object.fromEntries(
      Object.entries(ENTRY_POINTS).filter(([, file]) => existsSync(path.join(source, file))),
    ),
    outdir,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
  });
  const fileOf = (name: keyof typeof ENTRY_POINTS): string => path.join(outdir, `${name}.js`);
  return { entry: fileOf('pollux'), packageFile: fileOf, remove };
}

/** A machine whose node runs the command that `entry` names at each start, instead of this build's. */
export const withEntry = (machine: Machine, entry: () => string): Machine => ({
  address: machine.address,
  command: (line) => machine.command(line.map((word) => (word === polluxEntry ? entry() : word))),
});
