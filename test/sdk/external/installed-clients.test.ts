import assert from 'node:assert/strict';
import { test } from 'node:test';
import { kindsWithoutClient } from '../../../src/sdk/external/installed-clients.ts';
import { loadRocketmq } from '../../../src/sdk/external/rocketmq-client.ts';
import { isInstalled } from '../../../src/sdk/optional-packages.ts';

test('both clients are found where they are installed, and a missing package is not', async () => {
  assert.deepEqual(kindsWithoutClient(), []);
  assert.equal(isInstalled('a-package-that-is-not-installed'), false);
  const library = await loadRocketmq();
  assert.equal(library.ok && typeof library.value.Producer, 'function');
});
