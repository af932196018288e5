/** The releases that this build is held to, and their fixtures. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { repositoryRoot } from '../support/repository.ts';

const directory = path.join(repositoryRoot, 'test/released');

export const RELEASES: readonly string[] = readdirSync(directory, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name);

/** The release whose interfaces this build keeps, and from which it can be upgraded while the tier runs. */
export const LAST_RELEASE = { commit: '858cb532', version: '0.6.0', featureLevel: 11 } as const;

/** The first release had no backups. */
export const FIRST_RELEASE = '793f217';

export const fixturePath = (release: string, file: string): string => path.join(directory, release, file);

/** The type is the caller's word for what make.ts wrote. */
export const readFixture = <Value>(release: string, file: string): Value =>
  JSON.parse(readFileSync(fixturePath(release, file), 'utf8'));
