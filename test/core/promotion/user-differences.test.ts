import assert from 'node:assert/strict';
import { test } from 'node:test';
import { userDifferences, usersToCarry } from '../../../src/core/promotion/user-differences.ts';

const user = (rules = 'on +get', passwords = ['sealed-a']) => [
  { name: 'shop', rules, rights: rules, passwords },
];

test('each difference is named, and refuses a plan only if an application of the master would suffer', () => {
  const cases = [
    [user(), [], /shop is missing/, true],
    [user('off'), [], /shop is missing/, false],
    [[], user(), /not on the master/, false],
    [user(), user('on +get', ['sealed-b']), /other passwords.*cannot log in/, true],
    [user(), user('on +get', ['sealed-a', 'sealed-b']), /logins work that the master refuses/, false],
    [user(), user('on +get', ['nopass']), /needs no password/, false],
    [user('on +get', ['nopass']), user(), /cannot log in/, true],
    [user(), user('off +get'), /only here: off; only on the master: on/, true],
    [null, user(), /not compared/, false],
  ] as const;
  for (const [master, other, message, locksOut] of cases) {
    const [found = assert.fail(String(message)), ...further] = userDifferences(master, other);
    assert.match(found.message, message);
    assert.doesNotMatch(found.message, /sealed/);
    assert.deepEqual(['locksOut' in found && found.locksOut, further], [locksOut, []], found.message);
    assert.deepEqual(usersToCarry(master, other), found.remedy === null ? master : []);
  }
  assert.deepEqual(userDifferences(user(), user()), []);
});
