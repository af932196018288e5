import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Configuration, readConfiguration } from '../../src/main/config.ts';
import { sharedSettingsOf } from '../../src/main/shared-settings.ts';
import { repositoryRoot } from '../support/repository.ts';

const example = readConfiguration(join(repositoryRoot, 'deploy/site.example.yaml'));
const STRONG = 'abcdefghijklmnopqrstuvwxyz0123456789';

/** Each secret is the name of its file. */
const withSecrets = (peer: string, steering: string, password: string): Configuration => ({
  ...example,
  peerSecret: { file: peer },
  redis: {
    steeringSecret: { file: steering },
    applicationPassword: { file: password },
    probeIntervalMs: 100,
  },
});
const usual = withSecrets(STRONG, 'steer', 'sesame');

function differing(...configurations: [Configuration, Configuration]): string[] {
  const [one = {}, other = {}] = configurations.map((configuration) =>
    sharedSettingsOf(configuration, (source) => ('file' in source ? source.file : '')),
  );
  return Object.keys(one).filter((setting) => setting in other && one[setting] !== other[setting]);
}

test('secrets and lists are compared; their order and what is a node’s own are not', () => {
  assert.deepEqual(differing(usual, withSecrets(STRONG, 'other', 'sesame')), ['redis.steeringSecret']);
  assert.deepEqual(differing(usual, withSecrets(STRONG, 'steer', 'other')), ['redis.applicationPassword']);
  assert.deepEqual(differing(usual, { ...usual, addressRanges: [] }), ['addressRanges']);
  assert.deepEqual(differing(usual, { ...usual, node: 'pollux-b', nodes: usual.nodes.toReversed() }), []);
});

test('only a witness may do without Redis', () => {
  assert.deepEqual(differing(usual, { ...usual, node: 'pollux-w', redis: undefined }), []);
  assert.deepEqual(differing(usual, { ...usual, redis: undefined }), ['redis.steeringSecret']);
});

test('a digest depends on the peer secret, and under a weak one on no secret that could be guessed', () => {
  assert.ok(
    differing(usual, withSecrets(`${STRONG}!`, 'steer', 'sesame')).includes('redis.applicationPassword'),
  );
  assert.deepEqual(differing(withSecrets('weak', 'one', 'one'), withSecrets('weak', 'other', 'other')), []);
});
