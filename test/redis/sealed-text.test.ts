import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openSealedText, sealText } from '../../src/redis/sealed-text.ts';

test('a sealed text opens under its own secret and purpose only', () => {
  for (const text of ['', 'masterauth hunter2', 'pässword\n"\u0000']) {
    const sealed = sealText('secret', 'orders', text);
    assert.match(sealed, /^v1\.[\w-]+$/);
    assert.equal(openSealedText('secret', 'orders', sealed), text);
    assert.equal(openSealedText('another secret', 'orders', sealed), null);
    assert.equal(openSealedText('secret', 'payments', sealed), null);
  }
});

test('a sealed text hides the text, and does not open once it is changed or cut', () => {
  const sealed = sealText('secret', 'orders', 'masterauth hunter2');
  assert.ok(!Buffer.from(sealed.slice(3), 'base64url').includes('hunter2'));
  for (let index = 0; index < sealed.length - 1; index++) {
    const changed = sealed.slice(0, index) + (sealed[index] === 'A' ? 'B' : 'A') + sealed.slice(index + 1);
    assert.equal(openSealedText('secret', 'orders', changed), null);
    assert.equal(openSealedText('secret', 'orders', sealed.slice(0, index)), null);
  }
});
