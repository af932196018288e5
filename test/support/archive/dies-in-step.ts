/**
 * Imported into an archiver before anything else. It ends the process with SIGKILL at an exact step, which no signal from
 * outside would hit. `TEST_DEATH` is a pattern for a line such as `before rename FROM TO` or `after rm PATH`.
 */
import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';

const fatal = new RegExp(process.env['TEST_DEATH'] ?? '');

function dieAt(step: string): void {
  if (fatal.test(step)) process.kill(process.pid, 'SIGKILL');
}

for (const name of ['rename', 'rm'] as const) {
  const original = files[name];
  files[name] = async (...parameters: unknown[]) => {
    dieAt(`before ${name} ${parameters.join(' ')}`);
    await Reflect.apply(original, files, parameters);
    dieAt(`after ${name} ${parameters.join(' ')}`);
  };
}
syncBuiltinESMExports();
