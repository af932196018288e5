import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MoveProbeResult, MoveProbesReport } from '../../../../src/core/leader/move-probes.ts';
import { refused } from '../../../../src/core/primitives/refusal.ts';
import { FEATURE_LEVEL } from '../../../../src/core/state/state-parts.ts';
import { MoveProbeReporter } from '../../../../src/governance/worker/node-side/move-probes.ts';
import type { NodeSide } from '../../../../src/governance/worker/node-side/ports.ts';
import type { WorkerThread } from '../../../../src/governance/worker/node-side/worker-thread.ts';
import type { MoveProbeTarget } from '../../../../src/governance/worker/ports.ts';
import { eventually } from '../../../support/eventually.ts';

const measurement = { firstEpoch: 1, lastEpoch: 1, longestMs: 0, openMs: 0, error: null };
const moving = (group: string) => [group, { group, state: 'moving', epoch: 1 }] as const;

test('a failed call of the worker is reported for the running move, and the next move is measured', async (t) => {
  const state = {
    featureLevel: FEATURE_LEVEL,
    topics: { size: 1 },
    namedSets: new Map(),
    groups: new Map(),
    sites: new Map([['idc-a', { kind: 'idc' }]]),
    drills: [{ id: 'one', outcome: 'running', startedWallMs: 1, parallel: 2 }],
    drillMoves: new Map([moving('main/first')]),
  };
  let reported: readonly MoveProbeResult[] = [];
  const nodeApi = {
    state: () => state,
    status: () => ({ node: 'a', site: 'idc-a' }),
    isCurrent: () => true,
    onApplied: (listener: () => void) => {
      queueMicrotask(listener);
      return () => undefined;
    },
    submit: ({ results }: MoveProbesReport) => {
      reported = results;
    },
  };
  const failures = [refused('timedOut', 'The worker does not answer.')];
  const probeMoves = (_id: string, targets: readonly MoveProbeTarget[]) =>
    targets.map(({ row }) => ({ row, measurement }));
  const worker = {
    call: async (work: (calls: object) => unknown) => failures.shift() ?? work({ probeMoves }),
  };
  const side = { nodeApi, clock: { now: () => ({ monotonicMs: 0, wallMs: 0 }) } };
  const reporter = new MoveProbeReporter(side as unknown as NodeSide, worker as unknown as WorkerThread);
  t.after(() => reporter.close());
  await eventually('the first move is reported', () => reported.length === 1);
  state.drillMoves.set(...moving('main/second'));
  await eventually('both moves are reported', () => reported.length === 2);
  assert.deepEqual(reported, [
    { row: 'main/second', measurement },
    { row: 'main/first', measurement: null, wasInterrupted: true },
  ]);
});
