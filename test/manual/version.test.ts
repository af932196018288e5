/** Whatever names a file or the version of the current release agrees with package.json. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import { polluxVersion } from '../../src/main/version.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';
import { readText } from './markdown.ts';

const CHANGELOG = 'docs/CHANGELOG.md';
/** A version in the name of a file or an image, in Chart.yaml, or in the coordinates of one of our Maven artifacts. */
const NAMED_VERSION =
  /(?<=pollux[a-z-]*[-:]|^(?:appV|v)ersion: |pollux[a-z-]*<\/artifactId>\s*<version>)\d+\.\d+\.\d+/gm;
const version = polluxVersion();

test('the manual, the chart, the container files and the POMs name the version of the package', async () => {
  const files = (await walkFiles(repositoryRoot, '.')).filter(
    (file) =>
      file !== CHANGELOG && /^(docs\/.*\.md$|deploy\/(container|kubernetes)\/|src\/.*pom\.xml$)/.test(file),
  );
  const named = files.flatMap((file) =>
    (readText(file).match(NAMED_VERSION) ?? []).map((found) => ({ file, found })),
  );
  assert.ok(named.length > 10, `only ${named.length} places name a version`);
  assert.deepEqual(
    named.filter(({ found }) => found !== version),
    [],
  );
});

test('the changelog begins with this version and its feature level', () => {
  const changelog = readText(CHANGELOG);
  assert.equal(/^## (.+)/m.exec(changelog)?.[1], version);
  assert.deepEqual(/^\| \[(.+?)\].*? \| (\d+) \|/m.exec(changelog)?.slice(1), [
    version,
    String(FEATURE_LEVEL),
  ]);
});
