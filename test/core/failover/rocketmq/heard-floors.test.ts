import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KnownHeartbeat } from '../../../../src/core/failover/rocketmq/evidence.ts';
import { HeardFloors } from '../../../../src/core/failover/rocketmq/heard-floors.ts';
import type { PlugInReport } from '../../../../src/core/leader/messages.ts';
import type { BrokerSet } from '../../../../src/core/state/rocketmq/broker-set-state.ts';
import { PLUG_IN, runningSet } from './set-ups.ts';

const { floor: _committed, ...SET } = runningSet(PLUG_IN).set;

function heartbeat(maxOffset: bigint, confirmOffset: bigint, plugIn: PlugInReport): KnownHeartbeat {
  const periods = { heartbeatMs: 1_000, rolePollMs: null, timeoutMs: 10_000 };
  const log = { epoch: SET.masterEpoch, maxOffset, confirmOffset, grows: true };
  return { ...periods, ...log, priority: 0, serves: true, connectedMs: 0, plugIn, atMs: 0 };
}

/** The floor after each of these heartbeats of the master, which are pairs of its log's end and its confirm offset. */
function floorsAfter(plugIn: PlugInReport, heartbeats: readonly [bigint, bigint][]): (bigint | undefined)[] {
  const floors = new HeardFloors();
  return heartbeats.map(([maxOffset, confirmOffset]) => {
    floors.note(SET, () => heartbeat(maxOffset, confirmOffset, plugIn));
    return floors.of(SET)?.offset;
  });
}

test('the floor lies inside no message, even if the master does not round its confirm offset', () => {
  const heartbeats: [bigint, bigint][] = [
    [100n, 100n],
    [500n, 150n],
    [700n, 450n],
    [900n, 650n],
    [900n, 900n],
  ];
  assert.deepEqual(floorsAfter({ isOutdated: true }, heartbeats), [100n, 100n, 100n, 500n, 900n]);
  assert.deepEqual(floorsAfter({}, heartbeats), [100n, 150n, 450n, 650n, 900n]);
});

test('the floor of a removed set does not bind a new set of the same name', () => {
  const floors = new HeardFloors();
  floors.note(SET, () => heartbeat(100n, 100n, {}));
  const newBrokers = [...SET.brokers].map(
    ([id, broker]) => [id, { ...broker, registerCheckCode: 'new' }] as const,
  );
  const withNewBrokers: BrokerSet = { ...SET, brokers: new Map(newBrokers) };
  const withoutMaster: BrokerSet = { ...SET, masterEpoch: 0 };
  assert.equal(floors.of(SET)?.offset, 100n);
  assert.deepEqual([floors.of(withNewBrokers), floors.of(withoutMaster)], [null, null]);
});
