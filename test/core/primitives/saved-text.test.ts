import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeKey, decodePassword, decodeText } from '../../../src/core/primitives/saved-text.ts';

test('a text is the same however it was saved', () => {
  for (const mark of ['', '\ufeff']) {
    for (const end of ['\n', '\r\n', '\r', '\r\r\n']) {
      const text = `${mark}grüß${end}${mark}机房${end}`;
      for (const bytes of [
        Buffer.from(text),
        Buffer.from(text, 'utf16le'),
        Buffer.from(text, 'utf16le').swap16(),
      ])
        assert.equal(decodeText(bytes), 'grüß\n机房\n');
    }
  }
});

test('a key stays what released nodes read, and is flawed where an editor shows another one', () => {
  const saved = [
    [Buffer.from('\ufeffsesame\r\n'), /^null$/],
    [Buffer.from([0x80, 0x0d, 0xf3, 0x41, 0x00]), /^null$/],
    [Buffer.from('\ufeffsesame\r\n', 'utf16le'), /UTF-16/],
    [Buffer.from('two\r\nlines\r\n'), /line ends/],
    [Buffer.from('two \nlines\n'), /line ends/],
  ] as const;
  for (const [bytes, flaw] of saved) {
    assert.equal(decodeKey(bytes).secret, bytes.toString().trim());
    assert.match(String(decodeKey(bytes).flaw), flaw);
  }
});

test('a password is decoded, or its flaw is named', () => {
  assert.deepEqual(decodePassword(Buffer.from('\ufeffgrüß\r\n', 'utf16le')), { secret: 'grüß', flaw: null });
  assert.match(decodePassword(Buffer.from('grüß', 'latin1')).flaw ?? '', /encoding/);
  assert.match(decodePassword(Buffer.from('# of the shop\nsesame')).flaw ?? '', /more than one line/);
});
