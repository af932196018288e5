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
const CONTENT = { checksum: 5, bytes: 200, topicCount: 40 };
const COMPARED = { of: CONTENT, isSkipped: false };
const namesOf = (prefix: string): string[] => Array.from({ length: 20 }, (_, nth) => `${prefix}-${nth}`);
const parsed = ['a', 'b'].map((prefix, key) => ({ key, names: namesOf(prefix), bytes: 100, checksum: 1 }));
const whole = registration(1, { topics: [alike([...namesOf('a'), ...namesOf('b')])] });
const change = (topics: readonly string[]) => registration(1, { topics: [alike(topics, { permission: 4 })] });

function compared(level = FEATURE_LEVEL) {
  const ledger = new Ledger().accept({ type: 'tier.raiseLevel', level }, whole);
  const bodies = new ReadBodies();
  bodies.keep(ledger.store, whole, { skipped: [], parsed, checksum: CHECKSUM, content: COMPARED });
  const known = () => [
    bodies.has(ledger.store, whole, CHECKSUM),
    ...[...bodies.pieces(ledger.store, BROKER_A).byKey.keys()].map((key) => parsed[key]?.names[0]),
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

  it('suspects the piece with the topic that changed last at another set', () => {
    const { ledger, bodies, known } = compared();
    const other = { ...whole, name: BROKER_B, address: addressOf(2) };
    bodies.keep(ledger.accept(other).store, other, {
      skipped: [],
      parsed,
      checksum: CHECKSUM,
      content: null,
    });
    const suspect = () => bodies.pieces(ledger.store, BROKER_B).suspect()?.key;
    assert.equal(suspect(), undefined);
    ledger.accept(change(['b-7']));
    assert.deepEqual([known(), suspect()], [[false, 'a-0'], 1]);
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

  it('is forgotten at any change of the topics before the upgrade is finished', () => {
    const { ledger, known } = compared(FEATURE_LEVEL - 1);
    ledger.accept(whole);
    assert.deepEqual(known(), [true, 'a-0', 'b-0']);
    ledger.accept(change(['b-7']));
    assert.deepEqual(known(), [false]);
  });

  it('is no whole body where a skipped piece has changed meanwhile', () => {
    const { ledger, bodies } = compared();
    const skipped = [...bodies.pieces(ledger.store, BROKER_A).byKey.values()];
    ledger.accept(change(['b-7']));
    bodies.keep(ledger.store, whole, { skipped, parsed: [], checksum: CHECKSUM, content: COMPARED });
    assert.equal(bodies.has(ledger.store, whole, CHECKSUM), false);
  });

  it('is known by its content under any data version, until a topic changes', () => {
    const { ledger, bodies } = compared();
    const later = { ...whole, dataVersion: version(2) };
    const skipping = {
      skipped: [],
      parsed: [],
      checksum: CHECKSUM,
      content: { of: CONTENT, isSkipped: true },
    };
    bodies.keep(ledger.store, later, { skipped: [], parsed: [], checksum: CHECKSUM + 1, content: null });
    assert.equal(bodies.content(ledger.store, BROKER_A, CONTENT), CONTENT);
    assert.equal(bodies.content(ledger.store, BROKER_A, { ...CONTENT, bytes: 201 }), null);
    ledger.accept(change(['b-7']));
    bodies.keep(ledger.store, later, skipping);
    assert.equal(bodies.content(ledger.store, BROKER_A, CONTENT), null);
    assert.equal(bodies.has(ledger.store, later, CHECKSUM), false);
  });

  it('keeps few contents of a set with few topics', () => {
    const { ledger, bodies } = compared();
    const before = bodies.bytes;
    for (let checksum = 0; checksum < 1_000; checksum += 1) {
      const content = { of: { ...CONTENT, checksum }, isSkipped: false };
      bodies.keep(ledger.store, whole, { skipped: [], parsed: [], checksum: CHECKSUM, content });
    }
    assert.ok(bodies.bytes < 4 * before, `${bodies.bytes}`);
  });

  it('is bounded in bytes, and the set that registered longest ago goes first', () => {
    const { ledger, bodies: roomy } = compared();
    const other = { ...whole, name: BROKER_B, address: addressOf(2) };
    ledger.accept(other);
    const bodies = new ReadBodies(roomy.bytes);
    for (const head of [whole, other])
      bodies.keep(ledger.store, head, { skipped: [], parsed, checksum: CHECKSUM, content: COMPARED });
    assert.deepEqual(
      [whole, other].map((head) => bodies.has(ledger.store, head, CHECKSUM)),
      [false, true],
    );
    assert.equal(bodies.bytes, roomy.bytes);
  });
});
