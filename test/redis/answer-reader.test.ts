import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AnswerReader } from '../../src/redis/answer-reader.ts';

function read(text: string, chunkBytes: number): ReturnType<AnswerReader['next']> {
  const reader = new AnswerReader();
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    reader.take(bytes.subarray(at, at + chunkBytes));
    const reading = reader.next({ bytes: 100, values: 20 });
    if (reading.kind !== 'unfinished') return reading;
  }
  return { kind: 'unfinished' };
}

test('an answer is the same wherever the network cuts it', () => {
  const text = '*5\r\n+OK\r\n*3\r\n:-7\r\n$4\r\nä\r\n\r\n*0\r\n-ERR no\r\n$-1\r\n$0\r\n\r\n';
  const whole = {
    kind: 'whole',
    value: ['OK', [-7, 'ä\r\n', []], null, null, ''],
    error: { text: 'ERR no', position: 2 },
  };
  for (let bytes = 1; bytes <= text.length; bytes += 1) assert.deepEqual(read(text, bytes), whole);
});

test('an answer beyond a limit is broken before its end', () => {
  assert.equal(read(`$93\r\n${'x'.repeat(93)}\r\n`, 7).kind, 'whole');
  const beyond = [
    '$94\r\n',
    '*21\r\n',
    '*1\r\n'.repeat(9),
    '+'.repeat(5_000),
    `*20\r\n${'+123456\r\n'.repeat(12)}`,
    'HTTP/1.1',
  ];
  for (const text of beyond) assert.equal(read(text, 7).kind, 'broken', text);
});
