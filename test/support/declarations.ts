/**
 * The normal build writes no type declarations (`.d.ts`). A test that reads the declarations in `dist/src` calls this
 * module first, to bring them up to date.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { repositoryRoot } from './repository.ts';

/**
 * Runs the compiler under a file lock. `deploy/test.sh` checks the types under the same lock, so the compiler does this
 * work only once.
 */
export async function buildDeclarations(): Promise<void> {
  const line = ['tsconfig.json', 'sh', '-c', 'npm run -s tsc -- src >&2'];
  await promisify(execFile)('flock', line, { cwd: repositoryRoot });
}
