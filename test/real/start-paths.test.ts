/** The start pages work as printed with this build. `release-files.test.ts` follows them with the package of a release. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { placeClient } from '../support/client-package.ts';
import { leftOutIf } from '../support/left-out.ts';
import { long } from '../support/long.ts';
import { polluxEntry } from '../support/pollux-process.ts';
import { repositoryRoot } from '../support/repository.ts';
import { follow, noSites, testStartPages } from './start-pages.ts';

/** Links this build into the folder, at the paths where `npm install` puts the packages and the command. */
async function linkThisBuild(folder: string, page: string): Promise<void> {
  if (page.endsWith('applications.md')) await placeClient(folder);
  mkdirSync(join(folder, 'node_modules/.bin'), { recursive: true });
  symlinkSync(repositoryRoot, join(folder, 'node_modules/pollux'));
  const command = `#!/bin/sh\nexec '${process.execPath}' '${polluxEntry}' "$@"\n`;
  writeFileSync(join(folder, 'node_modules/.bin/pollux'), command, { mode: 0o755 });
}

testStartPages(linkThisBuild);

test(
  'a team archives a message, finds it and replays it',
  { ...leftOutIf(noSites), ...long('topics') },
  (t) => follow(t, 'docs/guides/archive.md', linkThisBuild),
);
