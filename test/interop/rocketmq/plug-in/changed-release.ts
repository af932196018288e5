/** Makes a release of RocketMQ that does not exist yet, by changing one name in one class of a real release. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { must } from '../../../../src/core/primitives/assert.ts';
import { fetchedJars } from '../../java-suite.ts';
import { VERSIONS } from '../jars.ts';

const run = promisify(execFile);

/** `to` has the length of `from`, so the class file stays valid. `artifact` is the beginning of the jar's name. */
export type Renaming = {
  readonly artifact: string;
  readonly className: string;
  readonly from: string;
  readonly to: string;
};

export const AS_NEXT_MINOR: Renaming = {
  artifact: 'rocketmq-common',
  className: 'org.apache.rocketmq.common.MQVersion',
  from: `V${VERSIONS.newest.replaceAll('.', '_')}`,
  to: 'V5_6_0',
};

/** Returns the name of the new class path, for a broker's `release`. */
export async function changedRelease(name: string, renamings: readonly Renaming[]): Promise<string> {
  const jars = await fetchedJars();
  const classPath = jars.classPath(VERSIONS.newest);
  const folder = join(jars.directory, name);
  mkdirSync(folder, { recursive: true });
  for (const { artifact, className, from, to } of renamings) {
    const jar = must(
      classPath.split(':').find((path) => basename(path).startsWith(`${artifact}-`)),
      `the release has ${artifact}`,
    );
    const file = `${className.replaceAll('.', '/')}.class`;
    await run('jar', ['xf', jar, file], { cwd: folder });
    const bytes = readFileSync(join(folder, file), 'latin1');
    if (!bytes.includes(from)) throw new Error(`${className} lacks ${from}`);
    writeFileSync(join(folder, file), bytes.replaceAll(from, to), 'latin1');
  }
  writeFileSync(join(jars.directory, `${name}.classpath`), `${folder}:${classPath}`);
  return name;
}
