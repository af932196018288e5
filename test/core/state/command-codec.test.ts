import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InvariantError } from '../../../src/core/primitives/assert.ts';
import { epoch, lineage, MAX_EPOCH, siteName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { checkCommand, decodeCommand, encodeCommand } from '../../../src/core/state/command-codec.ts';
import { processorMs } from '../../support/processor-time.ts';
import { everyCommand } from './every-command.ts';
import { activate, addGroup, addTopic, bootstrap, ORDERS } from './ledger.ts';

test('every command reads back as it was written', () => {
  for (const command of Object.values(everyCommand)) {
    assert.deepEqual(checkCommand(command), { ok: true, value: null });
    assert.deepEqual(decodeCommand(encodeCommand(command)), command);
  }
});

test('a command that would not read back is refused before it is proposed, and never encoded', () => {
  const cases: readonly [Command, string, string][] = [
    [{ ...everyCommand['keyValue.set'], key: '' }, 'invalidRequest', 'key'],
    [
      { ...everyCommand['keyValue.set'], value: 'x'.repeat(LIMITS.keyValueCharacters + 1) },
      'limitReached',
      'value',
    ],
    [{ ...activate(2), lineage: lineage('') }, 'invalidRequest', 'lineage'],
    [{ ...activate(2), epoch: epoch(MAX_EPOCH + 1) }, 'limitReached', 'epoch'],
    [{ ...activate(2), epoch: epoch(1.5) }, 'invalidRequest', 'epoch'],
    [{ ...everyCommand['group.raiseFloor'], floor: -1n }, 'invalidRequest', 'floor'],
    [addTopic('with/slash'), 'invalidRequest', 'topic.name'],
    [addTopic('created', { labels: { $bigint: '5' } }), 'invalidRequest', 'topic.labels.$bigint'],
    [addTopic('created', { queues: [] }), 'invalidRequest', 'topic.queues'],
    [
      addTopic('created', { queues: [{ group: ORDERS, readQueues: 0, writeQueues: 1 }] }),
      'invalidRequest',
      'topic.queues.0.readQueues',
    ],
    [{ ...bootstrap, sites: [{ name: siteName('a b'), kind: 'idc' }] }, 'invalidRequest', 'sites.0.name'],
  ];
  for (const [command, code, field] of cases) {
    const checked = checkCommand(command);
    assert.ok(!checked.ok, `${field} was accepted`);
    assert.deepEqual([checked.refusal.code, checked.refusal.field], [code, field]);
    assert.throws(() => encodeCommand(command), InvariantError);
  }
});

test('addresses are host and port', () => {
  const withAddress = (client: string): Command => {
    const [first] = addGroup().replicas;
    const endpoints = { client, replication: '127.0.0.1:1', announced: null };
    return addGroup('orders', 1, { replicas: first === undefined ? [] : [{ ...first, endpoints }] });
  };
  for (const address of ['127.0.0.1:7101', 'redis-a.local:1', '[::1]:7101']) {
    assert.ok(checkCommand(withAddress(address)).ok, address);
  }
  for (const address of [
    '127.0.0.1',
    ':7101',
    '::1:7101',
    'a b:1',
    'host:',
    'host:123456',
    'redis://host:1',
  ]) {
    assert.ok(!checkCommand(withAddress(address)).ok, address);
  }
});

test('a command too large for the log is refused', () => {
  const command = { ...everyCommand['history.addStep'], detail: 'x'.repeat(LIMITS.commandBytes) };
  const checked = checkCommand(command);
  assert.ok(!checked.ok && checked.refusal.code === 'limitReached');
  assert.throws(() => encodeCommand(command), InvariantError);
});

test('bytes that are no command of this release end the process, naming the log index', () => {
  const bytes = (text: string) => new Uint8Array([1, ...Buffer.from(text)]);
  const unreadable = [
    new Uint8Array(),
    Uint8Array.of(2, 0x7b, 0x7d),
    bytes('{'),
    bytes('{"type":"group.vanish"}'),
    bytes('{"type":"keyValue.remove"}'),
    bytes('{"type":"keyValue.remove","key":"a","unknown":1}'),
  ];
  for (const encoded of unreadable) {
    assert.throws(() => decodeCommand(encoded, 17), { name: 'InvariantError', message: /log index 17/ });
  }
});

test('the hot command decodes in well under 10 microseconds', () => {
  const encoded = encodeCommand({ type: 'keyValue.set', key: 'orders/region', value: 'x'.repeat(200) });
  const rounds = 2_000;
  let bestMs = Number.POSITIVE_INFINITY;
  // The best of several runs says what it costs; the others include the compiler and the garbage collector.
  for (let attempt = 0; attempt < 10; attempt += 1) {
    const started = processorMs();
    for (let round = 0; round < rounds; round += 1) decodeCommand(encoded);
    bestMs = Math.min(bestMs, processorMs() - started);
  }
  const microseconds = (bestMs * 1_000) / rounds;
  assert.ok(microseconds < 10, `${microseconds} us`);
});
