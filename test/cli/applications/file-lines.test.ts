import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { parse } from 'yaml';
import { fileOf, openShop } from '../../http/applications/move-fixture.ts';
import { succeeded } from '../../http/applications/tier-fixture.ts';
import { closeListeners } from '../../http/listener-fixture.ts';

afterEach(closeListeners);

test('a command that changes an owned topic prints lines with which the next apply changes nothing', async () => {
  const { shop, admin, move } = await openShop({ order: true, limits: { perSecond: 5 } });
  const assertSettles = async (output: string): Promise<void> => {
    const [, lines = ''] = output.split(
      'Change the file of application shop too, or its next apply undoes this change:',
    );
    assert.match(await succeeded(shop.apply(fileOf({}, parse(lines)), '--plan')), /nothing to change/);
  };
  await assertSettles(await succeeded(shop.pollux('topic', 'set', 'stock', '--keep-acknowledged', '8d')));
  await assertSettles(await move('orders-b'));
  await succeeded(shop.pollux('topic', 'set', 'stock', '--queues', 'orders-b=8', '--no-wait'));
  await assertSettles(await succeeded(shop.pollux('topic', 'abort', 'stock', '--no-wait')));
  assert.doesNotMatch(await succeeded(admin.pollux('topic', 'set', 'orders', '--max-age', '1d')), /file/);

  const onSets = { name: 'pay', cluster: 'live', topics: { cards: { queues: { 'live-a': 1 } } } };
  await succeeded(admin.apply(onSets));
  const readOnly = await succeeded(admin.pollux('topic', 'set', 'cards', '--permission', 'read'));
  assert.match(readOnly, /application pay too.*cards:.*permission: read/s);
});
