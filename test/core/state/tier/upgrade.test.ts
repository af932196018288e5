import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { nodeName } from '../../../../src/core/primitives/identifiers.ts';
import { decodeCommand } from '../../../../src/core/state/command-codec.ts';
import { FEATURE_LEVEL } from '../../../../src/core/state/state-parts.ts';
import {
  isUpgraded,
  memberReleases,
  type PeerRelease,
  planRaise,
} from '../../../../src/core/state/tier/upgrade.ts';
import { bootstrap, Ledger } from '../ledger.ts';

const raise = (level: number) => ({ type: 'tier.raiseLevel', level }) as const;

describe('tier raise level', () => {
  test('a level is raised, said twice and never lowered', () => {
    const ledger = new Ledger(0).accept(bootstrap);
    assert.equal(ledger.store.featureLevel, 0);
    ledger.accept(raise(1), raise(1), raise(0));
    assert.equal(ledger.store.featureLevel, 1);
  });

  test('a node that does not know the level ends, and says what to do', () => {
    const encoded = new TextEncoder().encode(`\u0001${JSON.stringify(raise(FEATURE_LEVEL + 1))}`);
    assert.throws(() => decodeCommand(encoded, 7), /log index 7 .*run the release of the other nodes/);
  });
});

describe('what stands against a higher level', () => {
  const [self, other, witness] = bootstrap.members.map(({ name }) => name);
  assert.ok(self && other && witness);
  const { store } = new Ledger(0).accept(bootstrap);
  const old: PeerRelease = { connected: true, release: null, featureLevel: 0 };
  const current: PeerRelease = { connected: true, release: '1.2.3', featureLevel: FEATURE_LEVEL };
  const membersWith = (...peers: readonly [typeof self, PeerRelease][]) =>
    memberReleases(store, { node: self, release: '1.2.3' }, new Map(peers));

  test('nothing, once all members are connected and know it', () => {
    const members = membersWith([other, current], [witness, current], [nodeName('stranger'), old]);
    assert.deepEqual(planRaise(members), { ok: true, value: raise(FEATURE_LEVEL) });
    assert.equal(isUpgraded({ featureLevel: 0 }, members), false);
    assert.equal(isUpgraded({ featureLevel: FEATURE_LEVEL }, members), true);
  });

  test('members of an older release, by name, before those that are away', () => {
    const planned = planRaise(membersWith([other, old]));
    assert.ok(!planned.ok);
    assert.equal(planned.refusal.code, 'memberOutdated');
    assert.match(planned.refusal.message, new RegExp(`runs on ${other}\\. Replace it`));
  });

  test('members that are not connected, whatever they said before', () => {
    const planned = planRaise(membersWith([other, { ...current, connected: false }], [witness, current]));
    assert.ok(!planned.ok);
    assert.equal(planned.refusal.code, 'memberUnreachable');
    assert.match(planned.refusal.message, new RegExp(`no connection to ${other},`));
  });
});
