import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { ReadBodies } from '../../../src/rocketmq/listener/read-bodies.ts';
import {
  addressOf,
  alike,
  BROKER_A,
  BROKER_B,
  registration,
  version,
} from '../../core/state/broker-set-fixture.ts';
import { Ledger } from '../../core/state/ledger.ts';

const CHECKSUM = 7;
const namesOf = (prefix: string): string[] => Array.from({ length: 20 }, (_, nth) => `${prefix}-${nth}`);
const parsed = ['a', 'b'].map((prefix, key) => ({ key, names: namesOf(prefix), bytes: 100, checksum: 1 }));
const whole = registration(1, { topics: [alike([...namesOf('a'), ...namesOf('b')])] });
const change = (topics: readonly string[]) => registration(1, { topics: [alike(topics, { permission: 4 })] });

function compared() {
  const ledger = new Ledger().accept({ type: 'tier.raiseLevel', level: FEATURE_LEVEL }, whole);
  const bodies = new ReadBodies();
  bodies.keep(ledger.store, whole, { skipped: [], parsed, checksum: CHECKSUM });
  const known = () => [
    bodies.has(ledger.store, whole, CHECKSUM),
    ...[...bodies.pieces(ledger.store, BROKER_A).keys()].map((key) => parsed[key]?.names[0]),
  ];
  assert.deepEqual(known(), [true, 'a-0', 'b-0']);
  return { ledger, bodies, known };
}

describe('what a node has compared', () => {
  it('is known by data version and checksum', () => {
    const { ledger, bodies } = compared();
    assert.equal(bodies.has(ledger.store, whole, CHECKSUM + 1), false);
    assert.equal(bodies.has(ledger.store, { ...whole, dataVersion: version(2) }, CHECKSUM), false);
  });

  it('stays while topics are only added', () => {
    const { ledger, known } = compared();
    ledger.accept(change(['new']), registration(2, { brokerId: 1 }));
    assert.deepEqual(known(), [true, 'a-0', 'b-0']);
  });

  it('loses whole bodies, and the piece of a topic that is changed or removed', () => {
    const { ledger, known } = compared();
    ledger.accept(change(['b-7']));
    assert.deepEqual(known(), [false, 'a-0']);
    ledger.accept({ type: 'naming.deleteTopic', topic: 'a-19', cluster: null });
    assert.deepEqual(known(), [false]);
  });

  it('is forgotten after more changes than the state tells of', () => {
    const { ledger, known } = compared();
    ledger.accept(change(namesOf('b').slice(0, LIMITS.rewritesPerSet + 1)));
    assert.deepEqual(known(), [false]);
  });

  it('is forgotten where the set has left and come back', () => {
    const { ledger, known } = compared();
    ledger.accept({ type: 'registration.remove', name: BROKER_A, address: addressOf(1) }, registration(1));
    assert.deepEqual(known(), [false]);
  });

  it('is no whole body where a skipped piece has changed meanwhile', () => {
    const { ledger, bodies } = compared();
    const skipped = [...bodies.pieces(ledger.store, BROKER_A).values()];
    ledger.accept(change(['b-7']));
    bodies.keep(ledger.store, whole, { skipped, parsed: [], checksum: CHECKSUM });
    assert.equal(bodies.has(ledger.store, whole, CHECKSUM), false);
  });

  it('is bounded in bytes, and the set that registered longest ago goes first', () => {
    const { ledger, bodies: roomy } = compared();
    const other = { ...whole, name: BROKER_B, address: addressOf(2) };
    ledger.accept(other);
    const bodies = new ReadBodies(roomy.bytes);
    for (const head of [whole, other])
      bodies.keep(ledger.store, head, { skipped: [], parsed, checksum: CHECKSUM });
    assert.deepEqual(
      [whole, other].map((head) => bodies.has(ledger.store, head, CHECKSUM)),
      [false, true],
    );
    assert.equal(bodies.bytes, roomy.bytes);
  });
});
