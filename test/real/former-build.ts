/** The program of an earlier release, built out of the history of this repository. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { repositoryRoot } from '../support/repository.ts';

/** Its own settings. The types were checked when it was released. */
const BUILD = {
  extends: './tsconfig.json',
  include: ['src'],
  compilerOptions: { noCheck: true, incremental: false, tsBuildInfoFile: null },
};

export type FormerBuild = {
  /** The file of its command `pollux`. */
  readonly entry: string;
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

/** `release` is a commit. Its packages are those of this checkout. */
function unpack(release: string, ...paths: readonly string[]): { readonly source: string; remove(): void } {
  const directory = mkdtempSync(path.join(tmpdir(), `pollux-${release}-`));
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  process.once('exit', remove);
  const source = path.join(directory, 'source');
  mkdirSync(source);
  execFileSync('tar', ['-x', '-C', source], { input: git('archive', release, ...paths) });
  symlinkSync(packages, path.join(source, 'node_modules'));
  return { source, remove };
}

/** The source file of a release's `Consumer`, for a process that runs under tsx. That is much quicker than a build. */
export const formerConsumerFile = (release: string): string =>
  path.join(unpack(release, 'src', 'package.json').source, 'src/sdk/consumer.ts');

export function buildFormer(release: string): FormerBuild {
  const { source, remove } = unpack(release);
  writeFileSync(path.join(source, 'tsconfig.build.json'), JSON.stringify(BUILD));
  const compiler = path.join(packages, 'typescript', 'bin', 'tsc');
  execFileSync(process.execPath, [compiler, '-p', 'tsconfig.build.json'], { cwd: source });
  return { entry: path.join(source, 'dist/src/main/pollux.js'), remove };
}
