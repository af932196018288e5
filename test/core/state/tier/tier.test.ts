import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { must } from '../../../../src/core/primitives/assert.ts';
import { nodeName, siteName } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { EARLIER_TOKENS } from '../../../../src/core/state/earlier/rules.ts';
import { bootstrap, type CommandOf, Ledger } from '../ledger.ts';

describe('tier bootstrap', () => {
  const firstMember = must(bootstrap.members[0], 'a tier has nodes');

  test('a tier is bootstrapped once', () => {
    const ledger = new Ledger().accept(bootstrap);
    assert.equal(ledger.store.tierId, 'tier-1');
    assert.equal(ledger.store.sites.get(siteName('witness'))?.kind, 'witness');
    assert.equal(ledger.store.members.size, 3);
    assert.deepEqual([...ledger.store.tokens.keys()], ['first']);
    ledger.refuse({ ...bootstrap, tierId: 'tier-2' }, 'duplicateName', 'tierId');
  });

  test('a node stands at a declared site, and no name is given twice', () => {
    const ledger = new Ledger();
    const [first, ...others] = bootstrap.members;
    assert.ok(first);
    const astray = { ...first, site: siteName('idc-c') };
    ledger.refuse({ ...bootstrap, members: [...others, astray] }, 'unknownSite', 'members.2.site');
    ledger.refuse({ ...bootstrap, members: [first, first] }, 'duplicateName', 'members');
    ledger.refuse(
      { ...bootstrap, sites: [...bootstrap.sites, ...bootstrap.sites] },
      'duplicateName',
      'sites',
    );
  });

  test('sites and nodes are limited', () => {
    const sites = Array.from({ length: LIMITS.sites + 1 }, (_, number) => ({
      name: siteName(`site-${number}`),
      kind: 'idc' as const,
    }));
    const members = Array.from({ length: LIMITS.tierMembers + 1 }, (_, number) => ({
      ...firstMember,
      name: nodeName(`node-${number}`),
    }));
    new Ledger().refuse({ ...bootstrap, sites }, 'limitReached', 'sites');
    new Ledger().refuse({ ...bootstrap, members }, 'limitReached', 'members');
  });
});

describe('token add', () => {
  const addToken = (id: string): CommandOf<'token.add'> => ({
    type: 'token.add',
    token: { ...bootstrap.token, id },
  });

  test('tokens have distinct ids', () => {
    const ledger = new Ledger().accept(bootstrap, addToken('second'));
    assert.deepEqual([...ledger.store.tokens.keys()], ['first', 'second']);
    ledger.refuse(addToken('first'), 'duplicateName', 'token.id');
  });

  test('tokens are limited', () => {
    for (const [ledger, limit] of [
      [new Ledger(0), EARLIER_TOKENS],
      [new Ledger(), LIMITS.operatorTokens],
    ] as const) {
      ledger.accept(bootstrap);
      for (let number = 1; number < limit; number += 1) ledger.accept(addToken(`t-${number}`));
      ledger.refuse(addToken('one-more'), 'limitReached');
    }
  });
});

describe('member join', () => {
  const join = (node: string, directoryId: string): CommandOf<'member.join'> => ({
    type: 'member.join',
    node: nodeName(node),
    directoryId,
  });

  test('a node joins once, and may say so again', () => {
    const ledger = new Ledger().accept(bootstrap, join('node-a', 'first'), join('node-a', 'first'));
    assert.deepEqual([...ledger.store.joined], [['node-a', 'first']]);
  });

  test('a node that comes back with another directory is refused', () => {
    const ledger = new Ledger().accept(bootstrap, join('node-a', 'first'), join('node-b', 'other'));
    ledger.refuse(join('node-a', 'second'), 'duplicateName', 'directoryId');
    assert.equal(ledger.store.joined.get(nodeName('node-a')), 'first');
  });

  test('a replacement moves the mark, and the former directory is refused from then on', () => {
    const replacement = { ...join('node-a', 'second'), isReplacement: true } as const;
    const ledger = new Ledger().accept(bootstrap, join('node-a', 'first'), replacement, replacement);
    assert.equal(ledger.store.joined.get(nodeName('node-a')), 'second');
    ledger.refuse(join('node-a', 'first'), 'duplicateName', 'directoryId');
    ledger.refuse({ ...replacement, node: nodeName('node-x') }, 'invalidRequest', 'node');
  });

  test('only nodes of the tier join', () => {
    new Ledger().accept(bootstrap).refuse(join('node-x', 'first'), 'invalidRequest', 'node');
  });
});

describe('key value set', () => {
  const set = (key: string, value: string) => ({ type: 'keyValue.set', key, value }) as const;

  test('the newer value stands', () => {
    const ledger = new Ledger().accept(set('a', '1'), set('a', '2'));
    assert.deepEqual([...ledger.store.keyValues], [['a', '2']]);
  });

  test('text of any kind comes back as it was, also what looks like our own tags', () => {
    for (const text of ['', '\u0000"\\\n', '{"$bigint":"5"}', 'ü漢😀', '\ud800']) {
      assert.equal(new Ledger().accept(set('a', text)).store.keyValues.get('a'), text);
    }
  });

  test('keys are limited; a key that is there can still be changed', () => {
    const ledger = new Ledger();
    for (let number = 0; number < LIMITS.keyValues; number += 1)
      ledger.store.keyValues.set(`k-${number}`, '');
    ledger.refuse(set('one-more', ''), 'limitReached');
    ledger.accept(set('k-0', 'x'));
  });
});

describe('key value remove', () => {
  test('a key is removed once', () => {
    const ledger = new Ledger().accept(
      { type: 'keyValue.set', key: 'a', value: '1' },
      { type: 'keyValue.remove', key: 'a' },
    );
    assert.equal(ledger.store.keyValues.size, 0);
    ledger.refuse({ type: 'keyValue.remove', key: 'a' }, 'unknownKey', 'key');
  });
});
