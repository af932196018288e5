import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import type { Configuration } from '../../src/main/config.ts';
import { configurationSchema, type SecretSetting } from '../../src/main/config-schema.ts';
import { announceWhenValid, secretOf, tokenCandidate } from '../../src/main/operator-token.ts';
import { testStore } from '../core/state/test-store.ts';

describe('operator token', () => {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-token-'));
  after(() => rmSync(directory, { recursive: true, force: true }));

  test('a made token is long, another each time, and the tier only learns its hash', () => {
    const one = tokenCandidate(null, 5);
    const other = tokenCandidate(null, 5);
    assert.notEqual(one.plain, other.plain);
    assert.notEqual(one.record.id, other.record.id);
    assert.ok(Buffer.from(one.plain, 'base64url').length >= 24);
    assert.equal(one.record.sha256, createHash('sha256').update(one.plain).digest('hex'));
    assert.equal(one.record.createdWallMs, 5);
    assert.doesNotMatch(JSON.stringify(one.record), new RegExp(one.plain));
  });

  test('a configured token is taken as it is', () => {
    assert.equal(tokenCandidate('sesame', 5).plain, 'sesame');
  });

  test('a configured token is neither printed nor copied', () => {
    const candidate = tokenCandidate('sesame', 5);
    const store = testStore();
    store.tokens.set(candidate.record.id, candidate.record);
    const printed: string[] = [];
    assert.equal(
      announceWhenValid(store, candidate, directory, {
        print: (line) => printed.push(line),
        isTerminal: true,
      }),
      true,
    );
    assert.match(printed.join(), /operatorToken/);
    assert.doesNotMatch(printed.join(), /sesame/);
    assert.equal(existsSync(join(directory, 'operator-token')), false);
  });

  test('only the node whose token the tier took prints it and keeps a copy, for its owner alone', () => {
    const candidate = tokenCandidate(null, 5);
    const store = testStore();
    const printed: string[] = [];
    const announce = () =>
      announceWhenValid(store, candidate, directory, {
        print: (line) => printed.push(line),
        isTerminal: true,
      });
    const path = join(directory, 'operator-token');

    const another = tokenCandidate(null, 5).record;
    store.tokens.set(another.id, another);
    assert.equal(announce(), false);
    assert.deepEqual([printed, existsSync(path)], [[], false]);

    store.tokens.set(candidate.record.id, candidate.record);
    assert.equal(announce(), true);
    assert.equal(printed.length, 1);
    assert.match(printed.join(), new RegExp(`shown once.*: ${candidate.plain}$`));
    assert.equal(readFileSync(path, 'utf8'), `${candidate.plain}\n`);
    assert.equal(statSync(path).mode & 0o777, 0o600);
  });
});

describe('secret source', () => {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-secret-'));
  after(() => rmSync(directory, { recursive: true, force: true }));

  const configuration: Configuration = {
    placeOf: (path) => path.join('.'),
    directory,
    ...configurationSchema.parse({
      node: 'pollux-a',
      dataDirectory: 'data',
      sites: [{ name: 'idc-a', kind: 'idc' }],
      nodes: [{ name: 'pollux-a', site: 'idc-a', peer: '127.0.0.1:7401', http: 'http://127.0.0.1:7400' }],
      peerSecret: { file: 'secret' },
    }),
  };

  function read(source: SecretSetting): { readonly secret: string; readonly warnings: readonly string[] } {
    const warnings: string[] = [];
    return { secret: secretOf(configuration, source, 'peerSecret', (text) => warnings.push(text)), warnings };
  }

  test('a file is found beside the configuration, and the white space around a secret is none of it', () => {
    writeFileSync(join(directory, 'secret'), ' open sesame\n', { mode: 0o600 });
    assert.deepEqual(read({ file: 'secret' }), { secret: 'open sesame', warnings: [] });
  });

  test('a file that everybody may read works, with a warning that names the setting and not the secret', () => {
    writeFileSync(join(directory, 'open'), 'open sesame', { mode: 0o644 });
    const { secret, warnings } = read({ file: 'open' });
    assert.equal(secret, 'open sesame');
    assert.match(warnings.join(), /^peerSecret: everybody .* chmod 600/);
    assert.doesNotMatch(warnings.join(), /sesame/);
  });

  test('the environment is read by the name of the variable', () => {
    process.env['POLLUX_TEST_SECRET'] = 'open sesame';
    try {
      assert.equal(read({ environment: 'POLLUX_TEST_SECRET' }).secret, 'open sesame');
    } finally {
      delete process.env['POLLUX_TEST_SECRET'];
    }
  });

  test('where there is no secret, the setting and the place are named', () => {
    writeFileSync(join(directory, 'empty'), '\n', { mode: 0o600 });
    for (const [source, message] of [
      [{ file: 'nowhere' }, /^peerSecret: .*nowhere/],
      [{ file: 'empty' }, /^peerSecret: .*empty/],
      [{ environment: 'POLLUX_NOT_SET' }, /^peerSecret: .*POLLUX_NOT_SET/],
    ] as const) {
      assert.throws(() => read(source), { name: 'ConfigurationError', message });
    }
  });
});
