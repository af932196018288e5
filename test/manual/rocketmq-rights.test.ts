/** The manual's `createAcl` commands agree. `interop/rocketmq/migration` tries that of the migration page on real brokers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readText } from './markdown.ts';
import { rightsOfNodesOn } from './rocketmq-rights.ts';

const SECURITY_PAGE = 'docs/guides/rocketmq-security.md';

test('the security page grants the same rights as the migration page', () => {
  assert.deepEqual(rightsOfNodesOn(SECURITY_PAGE), rightsOfNodesOn('docs/guides/from-rocketmq.md'));
});

test('the security page grants exactly the actions that the reference lists for some purpose', () => {
  const listed = readText('docs/reference/rocketmq.md').match(
    /(?<=`)(Get|List|Create|Update|Delete|Pub|Sub)(?=`)/g,
  );
  assert.deepEqual(new Set(rightsOfNodesOn(SECURITY_PAGE).actions.split(',')), new Set(listed));
});
