import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { term } from '../../src/core/primitives/identifiers.ts';
import {
  controlUser,
  derivePassword,
  isGrant,
  isNewerSession,
  isPolluxUser,
  parseAccessEntry,
  passwordHashRule,
  producerRules,
  sessionOrderOf,
  takesPassword,
} from '../../src/redis/access-rules.ts';
import { producerPasswordRules } from '../../src/redis/users/renewal.ts';
import { ANY_SERVER } from './server-config.ts';

describe('access rules', () => {
  test("only names of pollux's own form are taken for its users", () => {
    assert.deepEqual(['repl-a2', 'w-12'].map(isGrant), [true, true]);
    for (const name of ['w-orders', 'worker', 'replica', 'default', 'ns-', 'ns-old', 'pollux']) {
      assert.equal(isPolluxUser(name), false, name);
    }
    for (const name of ['ns-7', 'pollux-keeper', 'pollux-probe', 'pollux-writer', 'repl-b1', 'w-0']) {
      assert.equal(isPolluxUser(name), true, name);
    }
  });

  test('a control user carries its term and the way to the server, and later ones are newer', () => {
    for (const session of [
      { term: term(42), path: 0 },
      { term: term(42), path: 7 },
    ]) {
      assert.deepEqual(sessionOrderOf(controlUser(session)), session);
      assert.equal(isPolluxUser(controlUser(session)), true);
    }
    assert.equal(controlUser({ term: term(42), path: 0 }), 'ns-42');
    for (const name of ['ns-4x', 'ns-4-', 'ns-4-x', 'ns-4-1-1'])
      assert.equal(sessionOrderOf(name), null, name);
    const sessions = ['ns-4', 'ns-4-3', 'ns-4-12', 'ns-5'].flatMap((name) => sessionOrderOf(name) ?? []);
    for (const [index, session] of sessions.entries()) {
      for (const [other, earlier] of sessions.entries())
        assert.equal(isNewerSession(session, earlier), index > other);
    }
  });

  test('an entry takes a password only when it is enabled and has exactly its hash', () => {
    const hash = passwordHashRule('secret');
    const entry = parseAccessEntry(
      `user pollux-probe on sanitize-payload ${hash} resetchannels -@all +ping +info`,
    );
    assert.equal(entry?.name, 'pollux-probe');
    assert.equal(entry !== null && takesPassword(entry, 'secret'), true);
    assert.equal(entry !== null && takesPassword(entry, 'other'), false);
    assert.equal(takesPassword({ name: 'x', rules: ['off', hash] }, 'secret'), false);
    assert.equal(parseAccessEntry('nonsense'), null);
  });

  test("a producer's password never appears in its rules", () => {
    const target = ANY_SERVER;
    const rulesFor = (applicationPassword: string | null) =>
      producerRules(
        producerPasswordRules({ settings: { steeringSecret: 'secret', applicationPassword }, target }),
      );
    assert.equal(rulesFor('application password').join(' ').includes('application password'), false);
    assert.equal(rulesFor(null).includes('nopass'), true);
  });
});

describe('derived passwords', () => {
  test('passwords differ by secret and by user, and are the same for every node', () => {
    const all = ['ns-1', 'ns-11', 'repl-1', 'pollux-keeper'].flatMap((name) => [
      derivePassword('secret a', ANY_SERVER, name),
      derivePassword('secret b', ANY_SERVER, name),
    ]);
    assert.equal(new Set(all).size, all.length);
    assert.equal(derivePassword('secret a', ANY_SERVER, 'ns-1'), all[0]);
  });

  test('the keeper can be found by hand, as the page for emergencies says', () => {
    // printf 'pollux-redis-user:pollux-keeper' | openssl dgst -sha256 -hmac abc -r
    assert.equal(
      derivePassword('abc', ANY_SERVER, 'pollux-keeper'),
      '2ef96006b5ff3f6ca0fd92e1a983a3e29e734d39985045087c3777b157bc83a8',
    );
  });

  test('the rule has the form of an access list', () => {
    assert.match(passwordHashRule('x'), /^#[0-9a-f]{64}$/);
  });
});
