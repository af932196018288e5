import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ServerReport } from '../../src/core/detection/evidence.ts';
import { lineage, type ReplicaId } from '../../src/core/primitives/identifiers.ts';
import { ReportCheck } from '../../src/heartbeat/report-check.ts';
import { A2, epochRecord, group, M, read, SITE_A } from '../core/promotion/group-fixture.ts';

const EPOCH = epochRecord(1, M, 50n);
const LINK = { address: M, linkUp: true, syncing: false, lastReceivedSecondsAgo: 0 };

function checkOf(replica: ReplicaId): ReportCheck {
  const target = { group: group().key, replica, address: replica, site: SITE_A, detectionMs: 1_000 };
  return new ReportCheck({ ...target, kind: 'http', watchOnly: false }, read(replica, 50n).report);
}

/**
 * A master and its slave. `master` and `slave` each send one heartbeat, and return the kind of contradiction
 * that was found in it, if any.
 */
class Pair {
  nowMs = 0;
  readonly #master = checkOf(M);
  readonly #slave = checkOf(A2);

  master(offset: number) {
    const { report } = read(M, BigInt(offset), { role: 'master', follows: null });
    return this.#master.judge(report, EPOCH, this.#master, this.nowMs)?.kind;
  }

  slave(offset: number, change: Partial<ServerReport> = {}) {
    const { report } = read(A2, BigInt(offset), { follows: LINK, ...change });
    return this.#slave.judge(report, EPOCH, this.#master, this.nowMs)?.kind;
  }

  /**
   * Lets the master and the slave report once a second for six seconds. Returns the last verdict on the
   * slave.
   */
  run(
    ofMaster: (second: number) => number,
    ofSlave: (second: number) => number,
    change: Partial<ServerReport> = {},
  ) {
    const verdicts = [1, 2, 3, 4, 5, 6].map((second) => {
      this.nowMs += 1_000;
      this.master(ofMaster(second));
      return this.slave(ofSlave(second), change);
    });
    return verdicts.at(-1);
  }
}

const growing = (second: number): number => 100 * second;

test('a slave is believed although the heartbeats of its master are always two seconds older', () => {
  assert.equal(
    new Pair().run(growing, (second) => growing(second + 2)),
    undefined,
  );
});

test('an old heartbeat of the master that arrives after a stall refutes nothing', () => {
  const pair = new Pair();
  pair.master(100);
  pair.slave(200);
  pair.nowMs += 60_000;
  pair.master(100);
  assert.equal(pair.slave(200), undefined);
});

test('a slave that stays ahead is not believed, also without its master, until the master reports as much', () => {
  const pair = new Pair();
  assert.equal(
    pair.run(growing, () => 5_000),
    'ahead',
  );
  pair.nowMs += 60_000;
  assert.equal(pair.slave(5_000, { follows: null }), 'ahead');
  pair.master(5_000);
  assert.equal(pair.slave(5_000), undefined);
});

test('an offset is frozen only if the master advances and the link is up', () => {
  const pair = new Pair();
  assert.equal(
    pair.run(growing, () => 100),
    'frozen',
  );
  assert.equal(pair.slave(600), undefined);
  assert.equal(
    new Pair().run(
      () => 100,
      () => 100,
    ),
    undefined,
  );
  assert.equal(
    new Pair().run(growing, () => 100, { follows: { ...LINK, linkUp: false } }),
    undefined,
  );
});

test('an offset may fall only with a new lineage', () => {
  assert.equal(
    new Pair().run(growing, () => 40),
    'fallen',
  );
  assert.equal(
    new Pair().run(growing, () => 40, { lineage: lineage('next') }),
    undefined,
  );
});

test('a report that contradicts the committed epoch is impossible at once', () => {
  assert.equal(new Pair().slave(50, { role: 'master', follows: null }), 'role');
  assert.equal(new Pair().master(49), 'fallen');
});
