import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { countsOn } from '../../../../src/core/primitives/queue-counts.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import { declarationInForce } from '../../../../src/core/state/rocketmq/queue-changes.ts';
import { restoreSnapshot } from '../../../../src/core/state/snapshot.ts';
import type { MetadataState } from '../../../../src/core/state/state.ts';
import { AUTHOR, BROKER_A, BROKER_B, registration } from '../broker-set-fixture.ts';
import { encodeSnapshot } from '../encoded-state.ts';
import { bootstrap, Ledger } from '../ledger.ts';

const name = 'TopicA';
const NEXT = { preparing: 'draining', draining: 'closing', closing: 'finished' } as const;

const steps = fc.array(
  fc.record({
    act: fc.constantFrom('begin', 'abort', 'advance', 'advance', 'late'),
    a: fc.nat(8),
    b: fc.nat(8),
  }),
  { minLength: 20, maxLength: 40 },
);

function commandOf(state: MetadataState, act: string, a: number, b: number): Command {
  if (act === 'abort') return { type: 'rocketmqQueueChange.abort', name, ...AUTHOR };
  const change = state.rocketmqQueueChanges.get(name);
  if (act !== 'begin' && change !== undefined) {
    const sinceIndex = change.sinceIndex - (act === 'late' ? 1 : 0);
    return { type: 'rocketmqQueueChange.advance', name, sinceIndex, to: NEXT[change.phase], wallMs: 1 };
  }
  const to = [
    { group: BROKER_A, readQueues: a + 1, writeQueues: a + 1 },
    { group: BROKER_B, readQueues: b, writeQueues: b },
  ].filter(({ readQueues }) => readQueues > 0);
  return { type: 'rocketmqQueueChange.begin', name, to, ...AUTHOR };
}

/** Producers have a queue, consumers read every queue that takes writes, and old queues are read until they are closed. */
function assertNothingStranded(state: MetadataState): void {
  const topic = state.declaredTopics.get(name);
  if (topic === undefined) return;
  const { queues } = declarationInForce(state, topic);
  const change = state.rocketmqQueueChanges.get(name);
  assert.ok(queues.some(({ writeQueues }) => writeQueues > 0));
  for (const { set, readQueues, writeQueues } of queues) {
    assert.ok(readQueues >= writeQueues);
    if (change !== undefined && change.phase !== 'closing')
      assert.ok(readQueues >= countsOn(change.from, set).readQueues);
  }
}

test('no order of changes, aborts and late proposals strands a queue, and a snapshot keeps every phase', () => {
  const accepted = new Set<string>();
  const walk = fc.property(steps, (walked) => {
    const ledger = new Ledger().accept(bootstrap, registration(1), registration(2, { name: BROKER_B }));
    for (const { act, a, b } of walked) {
      const command = commandOf(ledger.store, act, a, b);
      if (act === 'late' && command.type === 'rocketmqQueueChange.advance') ledger.refuse(command, 'stale');
      else if (ledger.apply(command).ok)
        accepted.add(command.type === 'rocketmqQueueChange.advance' ? command.to : command.type);
      assertNothingStranded(ledger.store);
      assert.deepEqual(restoreSnapshot(encodeSnapshot(ledger.store)), ledger.store);
    }
  });
  fc.assert(walk, { numRuns: 20, seed: 20_261_227 });
  assert.equal(accepted.size, 5, 'a beginning, an abort and each of the three advances were accepted');
});

test('a topic is complete only since the end of the last change that removed queues', () => {
  const ledger = new Ledger().accept(bootstrap, registration(1));
  const completeAfter = (queues: number): number | undefined => {
    for (const act of ['begin', 'advance', 'advance', 'advance'])
      ledger.accept(commandOf(ledger.store, act, queues - 1, 0));
    return ledger.store.declaredTopics.get(name)?.completeSinceWallMs;
  };
  assert.deepEqual([completeAfter(64), completeAfter(2)], [undefined, 1]);
});
