/** Sends a batch with one key to an ordered topic, and checks its deliveries. */
import assert from 'node:assert/strict';
import { eventually } from '../../support/eventually.ts';
import type { Access, Got } from './access.ts';

const BATCH_SIZE = 8;
/** This message fails more often than its consumer group allows, and its key has to wait for it. */
const FAILING = { position: 2, failures: 4 };

/** The number of attempts in which the handler has to fail the message with this id. */
export const failuresOf = (id: string): number => Number(/fails-(\d+)$/.exec(id)?.[1] ?? 0);

/** `got` is the list to which the topic's consumer appends each delivery. */
export async function checkOrderOfKey(
  access: Pick<Access, 'send' | 'retries'>,
  topic: string,
  key: string,
  got: readonly Pick<Got, 'id' | 'attempt'>[],
): Promise<void> {
  const send = async (ids: readonly string[]): Promise<void> => {
    const letters = ids.map((id) => ({ id, key, body: Buffer.from('x') }));
    assert.deepEqual([...new Set(await access.send(topic, letters))], ['acknowledged']);
  };
  const batch = Array.from({ length: BATCH_SIZE }, (_, nth) =>
    nth === FAILING.position ? `order-${key}-fails-${FAILING.failures}` : `order-${key}-${nth}`,
  );
  const retriesBefore = await access.retries();
  await send(batch);
  const retries = (await access.retries()) - retriesBefore;
  // This message is stored behind the batch and its copies, so its delivery ends the wait for copies.
  const last = `order-${key}-last`;
  await send([last]);
  await eventually(`${last} is delivered`, () => got.some(({ id }) => id === last));

  const deliveries = got.filter(({ id }) => batch.includes(id));
  const copies = deliveries.filter(({ attempt }) => attempt === 1).length - batch.length;
  assert.ok(
    copies <= retries,
    `key ${key} has ${copies} copies, but the producer counted ${retries} retries`,
  );
  const ids = deliveries.map(({ id }) => id);
  const originals = ids.filter(
    (id, at) => ids.slice(0, at).filter((earlier) => earlier === id).length <= failuresOf(id),
  );
  const expected = batch.flatMap((id) => Array.from({ length: failuresOf(id) + 1 }, () => id));
  assert.deepEqual(copies > 0 ? originals : ids, expected);
}
