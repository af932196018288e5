import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeKey, decodePassword, decodePem, decodeText } from '../../../src/core/primitives/saved-text.ts';

test('a text is the same in UTF-8, and in UTF-16 with a byte order mark', () => {
  for (const end of ['\n', '\r\n', '\r', '\r\r\n']) {
    const plain = `grüß${end}机房${end}`;
    const joined = `\ufeffgrüß${end}\ufeff机房${end}`;
    for (const bytes of [
      Buffer.from(plain),
      Buffer.from(joined),
      Buffer.from(joined, 'utf16le'),
      Buffer.from(joined, 'utf16le').swap16(),
    ])
      assert.equal(decodeText(bytes), 'grüß\n机房\n');
  }
});

test('a PEM file may have undecodable bytes only outside its blocks', () => {
  const pem = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';
  assert.ok(decodePem(Buffer.from(`# Zürich\n${pem}# Köln\n${pem}`, 'latin1')).endsWith(pem));
  for (const bytes of [Buffer.from(pem, 'utf16le'), Buffer.from(pem + pem.replace('AAAA', 'AÄ'), 'latin1')])
    assert.throws(() => decodePem(bytes, 'ca.pem'), /ca\.pem has .*save the file as UTF-8/);
});

test('a key stays what released nodes read, and is flawed where an editor shows another one', () => {
  const saved = [
    [Buffer.from('\ufeffsesame\r\n'), /^null$/],
    [Buffer.from([0x80, 0x0d, 0xf3, 0x41, 0x00]), /^null$/],
    [Buffer.from('\ufeffsesame\r\n', 'utf16le'), /UTF-16/],
    [Buffer.from('sesame', 'utf16le'), /NUL.*save it as UTF-8/],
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
  assert.equal(decodePassword(Buffer.from('grüß', 'latin1')), null);
  assert.equal(decodePassword(Buffer.from('sesame', 'utf16le')), null);
  assert.match(decodePassword(Buffer.from('# of the shop\nsesame'))?.flaw ?? '', /more than one line/);
});
