import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  BrokerEvidenceStore,
  brokerEvidenceRows,
  brokerObserverReports,
  contactOf,
  suspectBroker,
} from '../../../../src/core/failover/rocketmq/evidence.ts';
import { at, closed, heartbeat, refOf, registered } from './broker-signs.ts';
import { A, B, W } from './broker-tier.ts';

describe('broker evidenceStore', () => {
  test('the newest sign of each kind is kept', () => {
    const evidenceStore = new BrokerEvidenceStore();
    evidenceStore.heard(registered(1), at(10));
    evidenceStore.heard(heartbeat(1, { epoch: 3, maxOffset: 2n ** 60n }), at(20));
    const evidence = evidenceStore.of(refOf(1));
    assert.equal(evidence?.heardAtMs, 20);
    assert.equal(evidence?.registeredAtMs, 10);
    assert.equal(evidence?.heartbeat?.maxOffset, 2n ** 60n);
    assert.equal(evidence?.heartbeat?.atMs, 20);
    assert.equal(evidenceStore.of(refOf(2)), null);
  });

  test('the end of a connection counts only where nothing was heard on a later one', () => {
    const evidenceStore = new BrokerEvidenceStore();
    evidenceStore.heard(heartbeat(1, { channel: 7 }), at(10));
    evidenceStore.heard(heartbeat(1, { channel: 8 }), at(20));
    assert.equal(evidenceStore.heard(closed(1, 7), at(30)), null);
    assert.equal(evidenceStore.of(refOf(1))?.closedAtMs, null);
    assert.equal(evidenceStore.heard(closed(1, 8), at(40))?.closedAtMs, 40);
    assert.equal(evidenceStore.heard(closed(1, 8), at(50)), null, 'said once');
    assert.equal(evidenceStore.of(refOf(1))?.heardAtMs, 20, 'the end is no sign of life');
    evidenceStore.heard(registered(1, 9), at(60));
    assert.equal(evidenceStore.of(refOf(1))?.closedAtMs, null);
    assert.equal(evidenceStore.heard(closed(2, 8), at(70)), null, 'a broker that was never heard');
  });

  test('an answer to a question of this node is a sign of life, on no connection that could end', () => {
    const evidenceStore = new BrokerEvidenceStore();
    evidenceStore.answered(refOf(1), at(10));
    assert.deepEqual(evidenceStore.of(refOf(1)), {
      ref: refOf(1),
      heardAtMs: 10,
      heartbeat: null,
      polls: null,
      registeredAtMs: null,
      channel: null,
      closedAtMs: null,
    });
    evidenceStore.heard(heartbeat(1, { channel: 7 }), at(20));
    evidenceStore.heard(closed(1, 7), at(30));
    evidenceStore.answered(refOf(1), at(40));
    assert.equal(evidenceStore.of(refOf(1))?.closedAtMs, null);
  });

  test('a full evidenceStore forgets the broker that was heard longest ago', () => {
    const evidenceStore = new BrokerEvidenceStore(2);
    evidenceStore.heard(heartbeat(1), at(1));
    evidenceStore.heard(heartbeat(2), at(2));
    evidenceStore.heard(heartbeat(1), at(3));
    evidenceStore.heard(heartbeat(3), at(4));
    assert.deepEqual(
      [...evidenceStore.entries()].map(({ ref }) => ref.address),
      [refOf(1).address, refOf(3).address],
    );
  });

  test('the same address under another name or cluster is another broker', () => {
    const evidenceStore = new BrokerEvidenceStore();
    evidenceStore.heard(heartbeat(1), at(1));
    assert.equal(
      evidenceStore.of({ ...refOf(1), cluster: refOf(1).cluster.concat('2') as typeof CLUSTER }),
      null,
    );
  });

  const { cluster: CLUSTER } = refOf(1);
});

const told = (number: number, ageMs: number, closed = false) => ({
  ref: refOf(number),
  said: { closed },
  ageMs,
});

describe('broker observers', () => {
  test('what another node heard counts from when it heard it; an ended connection there does not', () => {
    const observerReports = brokerObserverReports();
    observerReports.record(B, [told(1, 400)], at(1_000));
    observerReports.record(W, [told(1, 100, true)], at(1_000));
    const heard = () => observerReports.reaching(refOf(1)).map(({ node, seenMs }) => [node, seenMs]);
    assert.deepEqual(heard(), [[B, 600]]);
    observerReports.record(W, [told(1, 100)], at(1_100));
    assert.deepEqual(heard(), [
      [W, 1_000],
      [B, 600],
    ]);
  });

  test('the others are told when a broker was heard, and whether its connection has ended since', () => {
    const evidenceStore = new BrokerEvidenceStore();
    evidenceStore.heard(heartbeat(5), at(10));
    evidenceStore.heard(closed(5), at(20));
    const evidence = evidenceStore.of(refOf(5)) ?? assert.fail();
    assert.deepEqual(contactOf(evidence, at(110)), { ...refOf(5), ageMs: 100, closed: true });
  });
});

describe('suspect broker', () => {
  /** Heard at 10,000; silence of 3,000 ms counts. */
  function look(
    nowMs: number,
    changes: {
      watchingSinceMs?: number;
      stalledUntilMs?: number;
      elsewhereAtMs?: number;
      closedAtMs?: number;
      never?: true;
    } = {},
  ) {
    const evidenceStore = new BrokerEvidenceStore();
    if (changes.never === undefined) evidenceStore.heard(heartbeat(1), at(10_000));
    if (changes.closedAtMs !== undefined) evidenceStore.heard(closed(1), at(changes.closedAtMs));
    return suspectBroker({
      own: evidenceStore.of(refOf(1)),
      elsewhereAtMs: changes.elsewhereAtMs ?? null,
      silenceMs: 3_000,
      now: at(nowMs),
      watchingSinceMs: changes.watchingSinceMs ?? 0,
      stalledUntilMs: changes.stalledUntilMs ?? null,
    });
  }
  const kindOf = (...args: Parameters<typeof look>): string => {
    const suspicion = look(...args);
    return suspicion.kind === 'suspect' ? suspicion.path : suspicion.kind;
  };

  test('a broker is suspected once it was silent for its whole time, not before', () => {
    assert.equal(kindOf(12_999), 'alive');
    assert.equal(kindOf(13_000), 'silence');
  });

  test('the end of its connection is a suspicion at once, also where another node heard it a moment ago', () => {
    assert.equal(kindOf(10_001, { closedAtMs: 10_001, elsewhereAtMs: 10_000 }), 'closed');
  });

  test('a broker that another node hears is not suspected for its silence here', () => {
    assert.equal(kindOf(13_000, { elsewhereAtMs: 10_001 }), 'heardElsewhere');
    assert.equal(kindOf(13_001, { elsewhereAtMs: 10_001 }), 'silence');
  });

  test('a node that has listened for less than the detection time accuses nobody', () => {
    assert.equal(kindOf(20_000, { watchingSinceMs: 17_001 }), 'abstain');
    assert.equal(kindOf(20_000, { watchingSinceMs: 17_000 }), 'silence');
    assert.equal(kindOf(20_000, { watchingSinceMs: 17_001, closedAtMs: 19_000 }), 'abstain');
  });

  test('a node that stalled accuses nobody for a detection time', () => {
    assert.equal(kindOf(20_000, { stalledUntilMs: 17_001 }), 'abstain');
    assert.equal(kindOf(20_000, { stalledUntilMs: 17_000 }), 'silence');
  });

  test('a broker that this node never heard is worth a question once it has listened for long enough', () => {
    assert.equal(kindOf(2_999, { never: true }), 'abstain');
    assert.equal(kindOf(3_000, { never: true }), 'neverHeard');
    assert.equal(kindOf(3_000, { never: true, elsewhereAtMs: 1 }), 'heardElsewhere');
  });
});

describe('evidence rows', () => {
  test('rows of a broker are the own evidence, then what other nodes told, closed connections too', () => {
    const evidenceStore = new BrokerEvidenceStore();
    const observerReports = brokerObserverReports();
    evidenceStore.heard(heartbeat(1, { epoch: 3, maxOffset: 90n, confirmOffset: 80n }), at(1_000));
    evidenceStore.heard(registered(1), at(1_500));
    evidenceStore.heard(registered(2), at(1_200));
    observerReports.record(B, [told(1, 100)], at(1_600));
    observerReports.record(W, [told(1, 900, true)], at(1_600));
    const rows = brokerEvidenceRows(
      { evidenceStore, observerReports },
      A,
      [refOf(1), refOf(2), refOf(3)],
      at(2_000),
    );
    assert.deepEqual(rows, [
      {
        ref: refOf(1),
        observer: A,
        ageMs: 500,
        isClosed: false,
        heartbeat: { epoch: 3, maxOffset: 90n, confirmOffset: 80n, ageMs: 1_000 },
        priority: 2_147_483_647,
        periods: { heartbeatMs: null, rolePollMs: null, timeoutMs: 10_000 },
      },
      { ref: refOf(1), observer: B, ageMs: 500, isClosed: false, heartbeat: null },
      { ref: refOf(1), observer: W, ageMs: 1_300, isClosed: true, heartbeat: null },
      { ref: refOf(2), observer: A, ageMs: 800, isClosed: false, heartbeat: null },
    ]);
  });
});
