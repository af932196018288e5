import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareLogs, type LogOutline } from '../../../../src/core/failover/rocketmq/compare-logs.ts';

const FORK = { masterEpoch: 3, offset: 100n, mayBeHidden: true };

/** A log with these starts, by epoch. */
function logOf(maxOffset: bigint, starts: Record<number, bigint>): LogOutline {
  const epochs = Object.entries(starts).map(([epoch, startOffset]) => ({
    epoch: Number(epoch),
    startOffset,
  }));
  return { maxOffset, epochs, lastEpoch: epochs.at(-1)?.epoch ?? 0 };
}

const SLAVE = logOf(130n, { 1: 0n, 2: 100n });

test("only a slave with a tail needs the master's log", () => {
  assert.deepEqual(compareLogs(FORK, { ...SLAVE, maxOffset: 100n }, null), {
    tailBytes: 0n,
    keepsTail: false,
  });
  assert.equal(compareLogs(FORK, SLAVE, null), null);
});

test('a tail is kept if both logs continue one epoch beyond the fork, or share no epoch', () => {
  for (const starts of [{ 1: 0n, 2: 100n }, { 1: 0n, 2: 100n, 4: 110n }, { 3: 100n }])
    assert.deepEqual(compareLogs(FORK, SLAVE, logOf(200n, starts)), { tailBytes: 30n, keepsTail: true });
});

test('a tail is truncated if the master has another epoch at the fork', () => {
  assert.equal(compareLogs(FORK, SLAVE, logOf(200n, { 1: 0n, 4: 100n }))?.keepsTail, false);
});

test('a master that copied more before its promotion moves the fork, unless the logs forked again', () => {
  const master = logOf(200n, { 1: 0n, 2: 100n, 3: 110n });
  assert.deepEqual(compareLogs(FORK, SLAVE, master), { tailBytes: 20n, keepsTail: false });
  assert.equal(compareLogs({ ...FORK, isRepeated: true }, SLAVE, master)?.keepsTail, true);
});

test("a heartbeat proves the truncation only by the fork's own epoch", () => {
  const keeps = (lastEpoch: number) =>
    compareLogs(FORK, SLAVE, { lastEpoch, epochs: [], maxOffset: 200n })?.keepsTail;
  assert.deepEqual([2, 3, 4].map(keeps), [true, false, true]);
});

test('after a restore, any tail keeps a slave out, although RocketMQ would truncate it', () => {
  const fork = { ...FORK, masterEpoch: 900, retainedAfterEpoch: 1 };
  const master = logOf(200n, { 1: 0n, 900: 100n });
  const tailOf = (slave: LogOutline) => compareLogs(fork, slave, master);
  assert.deepEqual(tailOf(SLAVE), { tailBytes: 30n, keepsTail: true });
  assert.deepEqual(tailOf(logOf(90n, { 1: 0n, 2: 80n })), { tailBytes: 10n, keepsTail: true });
  assert.equal(tailOf({ lastEpoch: 2, epochs: [], maxOffset: 90n })?.keepsTail, true);
  for (const slave of [logOf(100n, { 1: 0n, 2: 100n }), logOf(0n, {}), master])
    assert.equal(tailOf(slave)?.keepsTail, false);
});
