import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  decodeResent,
  encodeLetter,
  originalOf,
} from '../../../../src/governance/brokers/kafka/client/letters.ts';

test('only a record that a node has resent for this topic is a resent message', () => {
  const foreign = { key: null, value: Buffer.from('a refund'), headers: [], offset: 0, wallMs: 1 };
  const resent = { ...foreign, ...encodeLetter(originalOf('payments', 3, foreign)) };
  assert.equal(decodeResent(resent, 'payments')?.queue, 3);
  assert.equal(decodeResent(resent, 'carts'), null);
  assert.equal(decodeResent(foreign, 'payments'), null);
});
