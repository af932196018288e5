import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { InvariantError } from '../../../src/core/primitives/assert.ts';
import { epoch, groupKey, groupName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { createMetadata } from '../../../src/core/state/apply.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { decodeCommand, encodeCommand } from '../../../src/core/state/command-codec.ts';
import { highestEpoch } from '../../../src/core/state/queries.ts';
import { restoreSnapshot, snapshotSlices } from '../../../src/core/state/snapshot.ts';
import type { BrokerGroup, MutableMetadata } from '../../../src/core/state/state.ts';
import { STATE_FIELDS } from '../../../src/core/state/state.ts';
import { fromLevel } from '../../../src/core/state/state-field.ts';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { processorMs } from '../../support/processor-time.ts';
import { applyCommand } from './apply-command.ts';
import { assertBudgetHolds } from './budget-walk.ts';
import { encodeSnapshot } from './encoded-state.ts';
import { addGroup, addTopic, bootstrap, contentOf, currentMaster, Ledger, MAIN } from './ledger.ts';
import { commandOf, type Intent, intents } from './random-commands.ts';

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

/** Judges a group by what the state promises, with none of the code that keeps the promises. */
function assertSound(group: BrokerGroup): void {
  const ids = group.replicas.map((replica) => replica.id);
  const versions = group.syncSets.map((set) => set.version);
  assert.ok(versions.every((version, position) => position === 0 || version > (versions[position - 1] ?? 0)));
  assert.ok(group.syncSets.length <= LIMITS.rulesInForce);
  assert.ok(group.reigns.length <= LIMITS.epochsPerGroup);
  assert.equal(group.master === null, group.epoch === 0);
  if (group.epoch > 0) {
    const epochRecord = group.reigns.at(-1);
    assert.deepEqual([epochRecord?.epoch, epochRecord?.master], [group.epoch, group.master]);
    assert.ok(group.syncSets.length > 0);
  }
  if (group.phase.kind === 'active') {
    const last = group.syncSets.at(-1);
    assert.equal(last?.epoch, group.epoch);
    assert.ok(
      last?.members.every((member) => member.replica !== group.master && ids.includes(member.replica)),
    );
  } else assert.ok(group.phase.epoch > group.epoch);
}

/** How a group may change by one command. */
function assertStep(before: BrokerGroup, after: BrokerGroup, command: Command): void {
  assert.ok(highestEpoch(after) >= highestEpoch(before));
  if (command.type === 'group.take') {
    // As one that was just declared, but above every epoch that it was seen in.
    assert.deepEqual([before.watchOnly, after.watchOnly, after.epoch], [true, false, 0]);
    assert.ok(highestEpoch(after) > highestEpoch(before));
    return;
  }
  assert.equal(after.watchOnly, before.watchOnly);
  assert.ok(after.epoch >= before.epoch);
  const lastVersion = (group: BrokerGroup): number => group.syncSets.at(-1)?.version ?? 0;
  assert.ok(lastVersion(after) >= lastVersion(before));
  const moves = [
    'fencing>fencing',
    'promoting>fencing',
    'active>fencing',
    'fencing>promoting',
    'promoting>active',
  ];
  const move = `${before.phase.kind}>${after.phase.kind}`;
  if (command.type === 'group.observe') {
    assert.ok(before.watchOnly && after.phase.kind === 'active');
    return;
  }
  if (before.watchOnly) assert.deepEqual(after.phase, before.phase);
  const isPhaseCommand = ['group.fence', 'group.promote', 'group.activate'].includes(command.type);
  if (isPhaseCommand) assert.ok(moves.includes(move), move);
  else
    assert.deepEqual([after.phase, after.epoch, after.master], [before.phase, before.epoch, before.master]);
}

/** Judges the drills by their rows, with none of the code that counts them. */
function assertDrills(store: MutableMetadata): void {
  const newest = store.drills.at(-1);
  assert.ok(store.drills.length <= LIMITS.drillsKept);
  assert.ok(store.drills.slice(0, -1).every(({ outcome }) => outcome !== 'running'));
  if (newest === undefined) return;
  const states = [...store.drillMoves.values()].map(({ state }) => state);
  for (const [state, count] of Object.entries(newest.counts)) {
    assert.equal(
      count,
      states.filter((one) => one === state).length,
      `${state} in ${JSON.stringify(newest)}`,
    );
  }
  const open = states.filter((state) => state === 'waiting' || state === 'moving').length;
  assert.equal(newest.outcome === 'running', open > 0);
  assert.ok(newest.counts.moving <= newest.parallel);
  assert.ok([...store.drillMoves.values()].every(({ group }) => store.groups.has(group)));
  if (
    newest.kind === 'evacuation' &&
    newest.outcome === 'completed' &&
    store.idcStates.get(newest.idc) !== 'drained'
  )
    assert.fail('an IDC that was emptied is drained');
}

/** Applies the walk; returns its commands as the log holds them. */
function walk(store: MutableMetadata, steps: readonly Intent[]): Uint8Array[] {
  return steps.map((intent, position) => {
    const encoded = encodeCommand(commandOf(store, intent, position));
    const command = decodeCommand(encoded);
    const before = new Map(store.groups);
    const content = contentOf(store);
    const result = applyCommand(store, command, { index: position + 1, term: 1 });
    if (!result.ok)
      assert.equal(contentOf(store), content, `${command.type} was refused, yet changed the state`);
    assertDrills(store);
    for (const [key, group] of store.groups) {
      assertSound(group);
      const earlier = before.get(key);
      if (earlier !== undefined && earlier !== group) assertStep(earlier, group, command);
    }
    return encoded;
  });
}

const replay = (store: MutableMetadata, log: readonly Uint8Array[], from: number): MutableMetadata => {
  for (const [offset, encoded] of log.slice(from).entries()) {
    applyCommand(store, decodeCommand(encoded), { index: from + offset + 1, term: 1 });
  }
  return store;
};

test('any walk keeps every promise of the state, and a snapshot with the rest of the log equals the whole log', () => {
  const accepted = new Map<string, number>();
  const outcomes = new Set<string>();
  const property = fc.property(intents, fc.double({ min: 0, max: 1, noNaN: true }), (steps, share) => {
    const whole = createMetadata();
    const log = walk(whole, steps);
    for (const group of whole.groups.values())
      accepted.set(group.name, Math.max(group.epoch, accepted.get(group.name) ?? 0));
    for (const { outcome } of whole.drills) outcomes.add(outcome);
    const cut = Math.floor(share * log.length);
    assertBudgetHolds(log, cut);
    const snapshot = encodeSnapshot(replay(createMetadata(), log.slice(0, cut), 0));
    const restored = restoreSnapshot(snapshot);
    assert.equal(text(encodeSnapshot(restored)), text(snapshot));
    assert.equal(text(encodeSnapshot(replay(restored, log, cut))), text(encodeSnapshot(whole)));
  });
  const isFarEnough = (): boolean =>
    Math.max(...accepted.values()) >= 3 && outcomes.has('completed') && outcomes.has('aborted');
  // The walks are random, and one batch of them may miss a rare outcome.
  for (let batch = 0; batch < 8 && !isFarEnough(); batch += 1) fc.assert(property, { numRuns: 60 });
  // A walk that never gets anywhere would prove nothing.
  assert.ok(isFarEnough(), `epochs ${[...accepted.values()]}, drills ${[...outcomes]}`);
});

test('a snapshot holds the state of its first slice, whatever is applied between the others', () => {
  fc.assert(
    fc.property(intents, (steps) => {
      const log = walk(createMetadata(), steps);
      const store = replay(createMetadata(), log.slice(0, log.length / 2), 0);
      const expected = text(encodeSnapshot(store));
      let written = '';
      for (const slice of snapshotSlices(store, 100)) {
        written += text(slice);
        replay(store, log.slice(0, store.appliedIndex + 3), store.appliedIndex);
      }
      assert.equal(written, expected);
    }),
    { numRuns: 15 },
  );
});

test('thousands of keys of any text are written in order, in small slices, as JSON that others read', () => {
  const unit = fc.constantFrom(...'a"\\[]{},:\0\né😀', '\ud800', '\ufeff', '$bigint', '__proto__');
  const pairs = new Map(fc.sample(fc.tuple(fc.string({ unit }), fc.string({ unit })), 7_000));
  const store = { ...createMetadata(), keyValues: pairs, namespaces: new Map([['one', pairs]]) };
  const slices = [...snapshotSlices(store)];
  assert.ok(slices.every(({ length }) => length <= LIMITS.snapshotSliceBytes));
  const snapshot = Buffer.concat(slices);
  const sorted = [...pairs.keys()].sort().map((key) => [key, pairs.get(key)]);
  assert.deepEqual(JSON.parse(snapshot.toString('utf8', 1)).namespaces, [['one', sorted]]);
  assert.deepEqual(restoreSnapshot(snapshot), store);
});

test('a restored store is the same to its readers, not only as bytes', () => {
  const { store } = currentMaster().accept(addTopic(), { type: 'keyValue.set', key: 'a', value: '1' });
  store.behaviourFlags.add(2);
  assert.deepEqual(restoreSnapshot(encodeSnapshot(store)), store);
});

test('equal states give equal bytes whatever order they were built in', () => {
  const set = (key: string) => ({ type: 'keyValue.set', key, value: 'x' }) as const;
  const one = new Ledger().accept(bootstrap, addGroup(), addGroup('stock', 9_000), set('a'), set('b'));
  const other = restoreSnapshot(encodeSnapshot(one.store));
  const [first, second] = [...other.groups];
  assert.ok(first && second);
  other.groups = new Map([second, first]);
  other.keyValues = new Map([...other.keyValues].reverse());
  other.groups.set(first[0], { ...first[1], labels: { z: '1', a: '2' } });
  one.store.groups.set(first[0], { labels: { a: '2', z: '1' }, ...omitLabels(first[1]) });
  assert.equal(text(encodeSnapshot(other)), text(encodeSnapshot(one.store)));
});

function omitLabels({ labels: _labels, ...rest }: BrokerGroup): Omit<BrokerGroup, 'labels'> {
  return rest;
}

test('a snapshot has later fields only once the tier uses them', () => {
  const { store } = currentMaster(0);
  const former = encodeSnapshot(store);
  assert.ok(!text(former).includes('featureLevel'), 'so that every node can go back to its former release');
  assert.deepEqual([former[0], restoreSnapshot(former).featureLevel], [1, 0]);
  const raised = encodeSnapshot({ ...store, featureLevel: 1 });
  assert.deepEqual([raised[0], restoreSnapshot(raised).featureLevel], [2, 1]);
  assert.deepEqual(encodeSnapshot(restoreSnapshot(raised)), raised);
});

test('a new field is in snapshots only once the upgrade is finished', (context) => {
  const { keyValues } = STATE_FIELDS;
  STATE_FIELDS.keyValues = fromLevel(FEATURE_LEVEL, keyValues);
  context.after(() => Object.assign(STATE_FIELDS, { keyValues }));
  const { store } = currentMaster().accept({ type: 'keyValue.set', key: 'k', value: 'v' });
  const keptAt = (featureLevel: number) =>
    restoreSnapshot(encodeSnapshot({ ...store, featureLevel })).keyValues.size;
  assert.deepEqual([keptAt(BASE_LEVEL), keptAt(FEATURE_LEVEL)], [0, 1]);
});

test('a snapshot of a later release is called that, and not damaged', () => {
  const raised = text(encodeSnapshot({ ...currentMaster().store, featureLevel: 1 }));
  const later = Buffer.from(
    raised.replace('"featureLevel":1', `"featureLevel":${FEATURE_LEVEL + 1},"later":[]`),
    'latin1',
  );
  assert.throws(
    () => restoreSnapshot(later),
    /not one of this release: .*run the release of the other nodes/,
  );
});

test('damaged bytes end the process', () => {
  const snapshot = encodeSnapshot(currentMaster().store);
  for (let length = 0; length < snapshot.length; length += 1)
    assert.throws(() => restoreSnapshot(snapshot.subarray(0, length)), InvariantError);
  const edited = (from: string | RegExp, to: string) => () =>
    restoreSnapshot(Buffer.from(text(snapshot).replace(from, to), 'latin1'));
  assert.throws(edited('"stops":[],', ''), /damaged at stops: the field is missing/);
  assert.throws(edited('"stops":[],', '"stops":[],"stops":[],'), /damaged at stops/);
  assert.throws(edited('"stops":[],', '"stops":[],"__proto__":[],'), /damaged at __proto__/);
  assert.throws(edited(/$/, '}'), /further bytes follow/);
  const negative = Buffer.from(text(snapshot).replace('"appliedIndex":', '"appliedIndex":-'), 'latin1');
  assert.throws(() => restoreSnapshot(negative), /damaged at appliedIndex/);
  assert.throws(() => restoreSnapshot(Uint8Array.of(9, ...snapshot.subarray(1))), /format 9/);
});

test('10,000 topics and 1,000 groups are restored in seconds', (context) => {
  const { store } = currentMaster();
  const group = [...store.groups.values()][0];
  assert.ok(group);
  for (let number = 0; number < 1_000; number += 1) {
    const name = groupName(`orders-${number}`);
    store.groups.set(groupKey(MAIN, name), { ...group, key: groupKey(MAIN, name), name, epoch: epoch(1) });
  }
  for (let number = 0; number < 10_000; number += 1) {
    const { topic } = addTopic(`topic-${number}`);
    store.topics.set(`main/topic-${number}`, topic);
  }
  const encodeStarted = processorMs();
  const snapshot = encodeSnapshot(store);
  const encodeMs = processorMs() - encodeStarted;
  setFlagsFromString('--expose-gc');
  const collectGarbage: unknown = runInNewContext('gc');
  assert.ok(typeof collectGarbage === 'function');
  collectGarbage();
  const heapBefore = process.memoryUsage().heapUsed;
  const restoreStarted = processorMs();
  const restored = restoreSnapshot(snapshot);
  const restoreMs = processorMs() - restoreStarted;
  collectGarbage();
  const heapMegabytes = (process.memoryUsage().heapUsed - heapBefore) / 2 ** 20;
  assert.deepEqual([restored.topics.size, restored.groups.size], [10_000, 1_001]);
  context.diagnostic(
    `${(snapshot.length / 2 ** 20).toFixed(1)} MB; encoded in ${encodeMs.toFixed(0)} ms, restored in ${restoreMs.toFixed(0)} ms, ${heapMegabytes.toFixed(1)} MB of heap`,
  );
  assert.ok(restoreMs < 10_000, `${restoreMs} ms`);
});
