import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  linksSince,
  type ObserverInput,
  pingShowsMs,
  receiptWindowMs,
  stillReceiving,
  suspect,
} from '../../../src/core/detection/suspicion.ts';
import { incarnation } from '../../../src/core/primitives/identifiers.ts';
import { busyTimeoutOf } from '../../../src/core/state/groups/settings.ts';
import {
  A2,
  answered,
  at,
  B1,
  disconnected,
  errorAnswer,
  evidenceOf,
  LIFE,
  MASTER_ADDRESS,
  masterReport,
  refused,
  type Seen,
  silent,
  slaveReport,
} from './evidence-fixture.ts';

describe('suspicion', () => {
  const judge = (nowMs: number, change: Partial<ObserverInput> = {}, epochSinceMs = 0): string => {
    const input = {
      master: evidenceOf([10_000, answered(masterReport())]),
      incarnation: LIFE,
      masterAddress: MASTER_ADDRESS,
      followers: [],
      detectionMs: 1_000,
      probeIntervalMs: 100,
      now: at(nowMs),
      watchingSinceMs: 0,
      stalledUntilMs: null,
      ...change,
    };
    const suspicion = suspect(input, epochSinceMs);
    if (suspicion.kind === 'suspect') return `suspect ${suspicion.path}`;
    return suspicion.kind === 'held' ? `held${suspicion.alert ? ' alert' : ''}` : suspicion.kind;
  };
  const lost = [
    [10_000, answered(masterReport())],
    [10_050, disconnected],
    [10_051, refused, true],
  ] as const;
  const follower = (replica: typeof A2, ...seen: Seen[]) => ({
    replica,
    evidence: evidenceOf(...seen),
  });
  const linkDown = (replica: typeof A2, atMs: number) =>
    follower(replica, [atMs, answered(slaveReport(1n, { linkUp: false, lastReceivedSecondsAgo: -1 }))]);
  const linkUp = (replica: typeof A2, atMs: number) => follower(replica, [atMs, answered(slaveReport(1n))]);

  const timeLimit = busyTimeoutOf({ detectionMs: 1_000 });
  const hostIs = (host: 'there' | 'gone'): Seen => [10_350, { kind: 'silent', waitedMs: 0, host }, true];

  test('a busy master gets the busy timeout, or the detection time that somebody has chosen', () => {
    const master = evidenceOf(lost[0], hostIs('there'));
    for (const [settings, waitedMs] of [
      [{ detectionMs: 1_000 }, 5_000],
      [{ detectionMs: 2_000 }, 2_000],
      [{ detectionMs: 2_000, patienceMs: 30_000 }, 30_000],
    ] as const) {
      const input = { master, detectionMs: settings.detectionMs, timeLimit: busyTimeoutOf(settings) };
      assert.doesNotMatch(judge(9_999 + waitedMs, input), /suspect/);
      assert.equal(judge(10_000 + waitedMs, input), 'suspect silence');
    }
  });

  test('a proxy that accepts connections gains a dead server no busy timeout', () => {
    const master = evidenceOf(lost[0], lost[1], hostIs('there'));
    assert.equal(judge(11_500, { master, timeLimit, followers: [linkDown(A2, 11_400)] }), 'suspect silence');
    assert.equal(judge(11_500, { master, timeLimit, followers: [linkUp(A2, 11_400)] }), 'held');
  });

  test('a host that is gone under traffic is suspected early, on the word of a slave and with default times', () => {
    const flow = Array.from(
      { length: 10 },
      (_, nth): Seen => [9_100 + 100 * nth, answered(masterReport({ offset: BigInt(nth) }))],
    );
    const master = evidenceOf(...flow, hostIs('gone'));
    const followers = [
      follower(A2, [10_100, answered(slaveReport(9n))], [10_300, answered(slaveReport(9n))]),
    ];
    assert.equal(judge(10_350, { master, followers, timeLimit }), 'suspect gone');
    assert.equal(judge(10_350, { master, timeLimit }), 'alive');
    assert.equal(
      judge(10_350, { master, followers, timeLimit: busyTimeoutOf({ detectionMs: 1_001 }) }),
      'alive',
    );
  });

  test('a read-only master is suspected after the busy timeout, unless somebody has set up another master', () => {
    const asSlave = (linkUp: boolean) => {
      const outcome = answered(slaveReport(1n, { linkUp, lastReceivedSecondsAgo: 0 }, { incarnation: LIFE }));
      return { timeLimit, master: evidenceOf([10_000, outcome], [14_900, outcome]) };
    };
    assert.equal(judge(14_999, asSlave(false)), 'held alert');
    assert.equal(judge(15_000, asSlave(false)), 'suspect readOnly');
    assert.equal(judge(15_000, asSlave(true)), 'held alert');
    const followers = [follower(A2, [14_900, answered(masterReport())])];
    assert.equal(judge(15_000, { ...asSlave(false), followers }), 'held alert');
  });

  test('silence is suspected after the detection time, not before; an error answer breaks it', () => {
    assert.equal(judge(10_999), 'alive');
    assert.equal(judge(11_000), 'suspect silence');
    assert.equal(judge(11_000, { detectionMs: 3_000 }), 'alive');
    assert.equal(
      judge(11_000, { master: evidenceOf([10_000, answered(masterReport())], [10_500, errorAnswer]) }),
      'alive',
    );
    assert.equal(
      judge(11_000, { master: evidenceOf([10_000, answered(masterReport())], [10_500, silent()]) }),
      'suspect silence',
    );
  });

  test('silence is held while a slave received since; once that is well after the last answer, an operator is told', () => {
    const bytes = (firstMs: number) =>
      follower(A2, [firstMs, answered(slaveReport(1n))], [firstMs + 100, answered(slaveReport(2n))]);
    assert.equal(judge(11_000, { followers: [bytes(10_050)] }), 'held');
    assert.equal(judge(11_148, { followers: [bytes(10_050)] }), 'held');
    assert.equal(judge(11_149, { followers: [bytes(10_050)] }), 'suspect silence', 'asked ahead of its end');
    assert.equal(judge(12_000, { followers: [bytes(11_100)] }), 'held alert');
    assert.equal(
      judge(11_100, { followers: [bytes(9_900)] }),
      'suspect silence',
      'received before the last answer',
    );
  });

  test('a link that says up is given the time of a ping, and holds nothing after that', () => {
    const followers = [linkUp(A2, 10_990)];
    assert.equal(judge(11_000, { followers }), 'held');
    assert.equal(judge(11_099, { followers }), 'held');
    assert.equal(judge(11_100, { followers }), 'suspect silence', 'its answers come when the ping must show');
    assert.equal(judge(11_000, { followers: [linkDown(A2, 10_990)] }), 'suspect silence');
    assert.equal(judge(11_000, { followers: [linkUp(A2, 9_990)] }), 'suspect silence', 'said before');
  });

  test('the fast path takes a dead connection, a refusal since, and slaves that lost it too', () => {
    const master = evidenceOf(...lost);
    assert.equal(judge(10_060, { master, followers: [linkDown(A2, 10_055)] }), 'suspect fast');
    assert.equal(
      judge(10_060, { master, followers: [linkDown(A2, 10_055), linkUp(B1, 10_040)] }),
      'suspect fast',
    );
  });

  test('each of the three alone is no suspicion', () => {
    const down = [linkDown(A2, 10_055)];
    assert.equal(
      judge(10_060, { master: evidenceOf(lost[0], lost[1]), followers: down }),
      'alive',
      'nothing refused',
    );
    assert.equal(
      judge(10_060, { master: evidenceOf(lost[0], lost[2]), followers: down }),
      'alive',
      'connection lives',
    );
    assert.equal(judge(10_060, { master: evidenceOf(...lost) }), 'alive', 'no slave');
    const master = evidenceOf(...lost);
    assert.equal(
      judge(10_060, { master, followers: [linkDown(A2, 10_055), linkUp(B1, 10_056)] }),
      'alive',
      'one is up',
    );
    assert.equal(judge(10_060, { master, followers: [linkDown(A2, 10_049)] }), 'alive', 'down before');
    const early = evidenceOf(lost[0], [10_040, refused, true], lost[1]);
    assert.equal(judge(10_060, { master: early, followers: down }), 'alive', 'refused before');
    const heard = evidenceOf(...lost, [10_055, answered(masterReport()), true]);
    assert.equal(judge(10_060, { master: heard, followers: down }), 'alive', 'it answered since');
  });

  test('another process, or one that is loading, has ended the epoch', () => {
    const other = masterReport({ incarnation: incarnation('m-2') });
    assert.equal(judge(10_010, { master: evidenceOf([10_000, answered(other)]) }), 'suspect restarted');
    const loading = masterReport({ loading: true });
    assert.equal(judge(10_010, { master: evidenceOf([10_000, answered(loading)]) }), 'suspect loading');
  });

  test('a master that answers as a slave is held, not failed over', () => {
    const controlled = evidenceOf([10_000, answered(slaveReport(1n, {}, { incarnation: LIFE }))]);
    assert.equal(judge(10_010, { master: controlled }), 'held alert');
    assert.equal(judge(10_010, { master: controlled }, 10_005), 'alive', 'it was a slave before it reigned');
  });

  test('a node abstains after a stall, on a short watch, and on a broker that it never reached', () => {
    assert.equal(judge(12_000, { stalledUntilMs: 11_001 }), 'abstain');
    assert.equal(judge(12_001, { stalledUntilMs: 11_001 }), 'suspect silence');
    assert.equal(judge(12_000, { stalledUntilMs: 12_500 }), 'abstain');
    assert.equal(judge(12_000, { watchingSinceMs: 11_001 }), 'abstain');
    assert.equal(judge(12_001, { watchingSinceMs: 11_001 }), 'suspect silence');
    assert.equal(judge(12_000, { master: null }), 'abstain');
    assert.equal(judge(12_000, { master: evidenceOf([10_000, refused, true]) }), 'abstain');
  });
});

describe('receipt', () => {
  const PACE = { detectionMs: 1_000, probeIntervalMs: 100 };

  /** It proves receipt later than 4,990. */
  const receiving = evidenceOf(
    [5_000, answered(slaveReport(1n), 10)],
    [5_100, answered(slaveReport(2n), 10)],
  );
  const ask = (evidence: typeof receiving, sinceMs: number, nowMs: number) =>
    stillReceiving([{ replica: A2, evidence }], MASTER_ADDRESS, sinceMs, nowMs, PACE)?.replica ?? null;

  test('the window is never shorter than a ping and its slack', () => {
    assert.equal(receiptWindowMs({ ...PACE, detectionMs: 500 }), 1_300);
    assert.equal(receiptWindowMs({ ...PACE, detectionMs: 3_000 }), 3_000);
    assert.equal(receiptWindowMs({ ...PACE, probeIntervalMs: 500 }), pingShowsMs(500));
  });

  test('only bytes after the master’s last answer, and within the window, speak for it', () => {
    assert.equal(ask(receiving, 4_900, 5_200), A2);
    assert.equal(ask(receiving, 4_990, 5_200), null);
    assert.equal(ask(receiving, 4_900, 6_289), A2);
    assert.equal(ask(receiving, 4_900, 6_290), null);
  });

  test('a slave that lost its link, or follows another, takes its word back', () => {
    const lost = evidenceOf(
      [5_000, answered(slaveReport(1n), 10)],
      [5_100, answered(slaveReport(2n), 10)],
      [5_150, answered(slaveReport(2n, { linkUp: false }))],
    );
    assert.equal(ask(lost, 4_900, 5_200), null);
    const only = stillReceiving([{ replica: A2, evidence: receiving }], 'other:1', 4_900, 5_200, PACE);
    assert.equal(only, null);
  });

  test('the newest proof is named', () => {
    const later = evidenceOf([5_080, answered(slaveReport(1n), 10)], [5_150, answered(slaveReport(2n), 10)]);
    const followers = [
      { replica: A2, evidence: receiving },
      { replica: B1, evidence: later },
    ];
    assert.deepEqual(stillReceiving(followers, MASTER_ADDRESS, 0, 5_200, PACE), {
      replica: B1,
      afterMs: 5_070,
    });
  });

  test('links count by answers that were asked for since', () => {
    const up = evidenceOf([5_000, answered(slaveReport(1n), 10)]);
    const down = evidenceOf([5_000, answered(slaveReport(1n, { linkUp: false }), 10)]);
    const followers = [
      { replica: A2, evidence: up },
      { replica: B1, evidence: down },
    ];
    assert.deepEqual(linksSince(followers, MASTER_ADDRESS, 4_990), { up: [A2], down: [B1] });
    assert.deepEqual(linksSince(followers, MASTER_ADDRESS, 4_991), { up: [], down: [] });
    assert.deepEqual(linksSince(followers, 'other:1', 0), { up: [], down: [] });
  });
});
