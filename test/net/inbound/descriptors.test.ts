import assert from 'node:assert/strict';
import { it } from 'node:test';
import { divideDescriptors, placesBeside } from '../../../src/net/inbound/descriptors.ts';

it('leaves clients what the node and its brokers do not need, as the manual says', () => {
  const clients = (limit: number, servers: number): number => divideDescriptors(limit, servers).clients;
  assert.deepEqual(
    [clients(1_024, 0), clients(4_096, 300), clients(65_536, 3_000), clients(65_536, 30_000)],
    [448, 2_536, 54_928, 8_128],
  );
  assert.equal(placesBeside([5, 5], clients(Number.POSITIVE_INFINITY, 9)), Number.POSITIVE_INFINITY);
});

it('lets a listener use what the others do not, but for a share of each', () => {
  assert.deepEqual(
    [[], [0, 0], [300, 0], [600, 100]].map((others) => placesBeside(others, 800)),
    [800, 600, 400, 100],
  );
});
