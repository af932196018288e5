import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, it } from 'node:test';
import { siteName } from '../../src/core/primitives/identifiers.ts';
import { sees, UserRegistry } from '../../src/sentinel/users.ts';

const sha256 = createHash('sha256').update('a token').digest('hex');
const tokens = new Map([['t1', { id: 't1', sha256, role: 'operator', createdWallMs: 0 } as const]]);
const shop = { name: 'shop', password: 'secret', groups: ['orders-*'], idc: siteName('idc-a') };

describe('UserRegistry', () => {
  it('lets everybody look at everything where nothing is said', () => {
    const { anonymous } = new UserRegistry([]);
    assert.ok(anonymous !== null && sees(anonymous, 'anything') && anonymous.operator === null);
  });

  it('makes everybody log in where `default` has a password', () => {
    const users = new UserRegistry([{ name: 'default', password: 'x', groups: ['*'], idc: null }]);
    assert.equal(users.anonymous, null);
    assert.equal(users.authenticate('default', 'y', tokens, 0), null);
    assert.equal(users.authenticate('default', 'x', tokens, 0)?.name, 'default');
  });

  it('shows a user its own groups only', () => {
    const user = new UserRegistry([shop]).authenticate('shop', 'secret', tokens, 0);
    assert.ok(user !== null && sees(user, 'orders-a') && !sees(user, 'billing'));
    assert.equal(user.idc, 'idc-a');
  });

  it('knows neither a wrong name nor a wrong password', () => {
    const users = new UserRegistry([shop]);
    for (const [name, password] of [
      ['shop', 'Secret'],
      ['other', 'secret'],
      ['shop', ''],
    ] as const) {
      assert.equal(users.authenticate(name, password, tokens, 0), null, `${name} ${password}`);
    }
  });

  it('takes an operator token as the password of who changes something', () => {
    assert.equal(new UserRegistry([shop]).authenticate('default', 'a token', tokens, 0)?.operator, 't1');
    assert.equal(new UserRegistry([shop]).authenticate('shop', 'a token', tokens, 0)?.operator, 't1');
    assert.equal(new UserRegistry([shop]).authenticate('shop', 'secret', tokens, 0)?.operator, null);
  });
});
