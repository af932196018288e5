/** Where the repository is, and its files by name, for tests that read the source tree itself. */
import { execFileSync } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

/** The root of the source tree, also when this file runs from dist/. */
export const repositoryRoot = path.resolve(
  fileURLToPath(new URL('.', import.meta.url)).replace(`${path.sep}dist${path.sep}test`, `${path.sep}test`),
  '../..',
);

/**
 * A number that follows from the commit, or from the day where there is none. It chooses a share of what takes too long to try
 * whole: the same share can be tried again, and every share has its turn.
 */
export function turnOfCommit(): number {
  try {
    const commit = execFileSync('git', ['-C', repositoryRoot, 'rev-parse', 'HEAD'], { stdio: 'pipe' });
    return Number.parseInt(commit.toString().slice(0, 8), 16);
  } catch {
    return Math.floor(Date.now() / 86_400_000);
  }
}

const GENERATED = new Set(['node_modules', 'dist', '.git', 'tmp']);

/** Every file below `root/directory`, as a path from `root` with forward slashes, sorted. Generated directories are left out. */
export async function walkFiles(root: string, directory: string): Promise<string[]> {
  const found: string[] = [];
  const entries = await readdir(path.join(root, directory), { withFileTypes: true });
  for (const entry of entries) {
    const file = path.posix.join(directory, entry.name);
    if (entry.isDirectory() && !GENERATED.has(entry.name)) found.push(...(await walkFiles(root, file)));
    if (entry.isFile()) found.push(file);
  }
  return found.sort();
}
