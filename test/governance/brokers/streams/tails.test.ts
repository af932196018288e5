import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it } from 'node:test';
import { streamKey } from '../../../../src/core/streams/keys.ts';
import type { HostNode } from '../../../../src/governance/brokers/host.ts';
import { findInOwnTail } from '../../../../src/governance/brokers/streams/messages/tails.ts';
import { wantedOf } from '../../../../src/governance/topics/messages/steps.ts';

it('anybody finds an unreplicated write by its id, and only a reader by its body', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'pollux-tail-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const words = ['XADD', streamKey('default', 'orders', 0), '5-0', 'id', 'größe', 'body', 'order 4711'];
  const bulks = words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`);
  writeFileSync(join(folder, 'tail'), `*${words.length}\r\n${bulks.join('')}`);
  const node = { tailFile: async () => 'tail' } as unknown as HostNode;
  const query = { recordId: 'r', cluster: 'default', topic: 'orders', fromWallMs: 0, untilWallMs: 9 };
  const count = async (text: string, mayRead: boolean) =>
    (await findInOwnTail(node, folder, { ...query, wanted: wantedOf(text, mayRead, true) }))?.length;
  assert.equal(await count('größe', false), 1);
  assert.equal(await count('4711', true), 1);
  assert.equal(await count('4711', false), 0);
});
