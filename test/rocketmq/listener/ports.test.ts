import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FOREIGN_PROTOCOL_MEANINGS, foreignProtocolOf } from '../../../src/rocketmq/listener/ports.ts';

describe('foreignProtocolOf', () => {
  const cases: readonly (readonly [what: string, bytes: string, protocol: string | null])[] = [
    ['a frame', '\x00\x00\x00\x84', null],
    ['the largest frame there is', '\x01\x00\x00\x00', null],
    ['a TLS ClientHello', '\x16\x03\x01', 'tls'],
    ['the PROXY protocol, version 1', 'PROXY TCP4', 'proxyProtocol'],
    ['the PROXY protocol, version 2', '\r\n\r\n\0\r\nQUIT\n', 'proxyProtocol'],
    ['a browser', 'GET / HTTP/1.1', 'http'],
    ['a Redis client', '*1\r\n$4\r\nPING', 'unknown'],
  ];
  for (const [what, bytes, protocol] of cases) {
    it(`takes ${what} for ${protocol ?? 'one of ours'}`, () => {
      const found = foreignProtocolOf(bytes.charCodeAt(0));
      assert.equal(found, protocol);
      if (found !== null) assert.notEqual(FOREIGN_PROTOCOL_MEANINGS[found], '');
    });
  }
});
