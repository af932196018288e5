/** Applies the files of this folder's applications as their owners would. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import type { Ground } from '../ground.ts';

export async function apply(
  ground: Ground,
  name: string,
  sections: Readonly<Record<string, unknown>>,
): Promise<void> {
  const file = join(ground.directory, `${name}.yaml`);
  writeFileSync(
    file,
    stringify({ name, owner: `team-${name}`, contact: `${name}@example.com`, class: 'S4', ...sections }),
  );
  await ground.pollux('apply', file);
}
