/** Forgetting consumer groups, and dead letters, on real servers. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { Redis } from 'ioredis';
import type { Result } from '../../../../src/core/primitives/refusal.ts';
import { queue, readUpTo, streamsFixture } from './fixture.ts';

const DEAD = 'pollux:default:{orders}:dead:billing';

const given = <Value>(result: Result<Value>): Value =>
  result.ok ? result.value : assert.fail(result.refusal.message);
const refusalOf = (result: Result<unknown>): string =>
  result.ok ? 'accepted' : `${result.refusal.code}: ${result.refusal.message}`;

const putAside = (client: Redis, id: string, body: string | Buffer = 'x'): Promise<unknown> =>
  client.xadd(
    DEAD,
    id,
    'id',
    'm',
    'body',
    body,
    'onlyFor',
    'billing',
    'deadQueue',
    2,
    'deadReason',
    'zu groß',
  );

async function billing(t: TestContext) {
  const fixture = await streamsFixture(t);
  await readUpTo(fixture.a, queue(2), 'billing', 0);
  return { ...fixture, of: { topic: fixture.topic(), consumerGroup: 'billing' } };
}

describe('consumer groups', () => {
  it('are not forgotten with dead letters, with a declaration, or by a wrong name', async (t) => {
    const { a, port, of, declare } = await billing(t);
    assert.match(refusalOf(await port.forget({ ...of, consumerGroup: 'biling' })), /^unknownConsumerGroup/);
    await putAside(a, '1');
    assert.match(refusalOf(await port.forget(of)), /dead-letters drop orders billing --all/);
    declare('billing', '');
    assert.match(refusalOf(await port.forget(of)), /consumer-group remove billing/);
    assert.match(String(await a.xinfo('GROUPS', queue(2))), /billing/);
  });
});

describe('dead letters', () => {
  it('are paged over all masters, oldest first', async (t) => {
    const { a, b, port, of } = await billing(t);
    await Promise.all([putAside(a, '9'), putAside(a, '10'), putAside(b, '2'), putAside(b, '9')]);
    const ids: string[] = [];
    let after: string | undefined;
    do {
      const page = given(await port.deadLetters(of, { limit: 1, after }));
      ids.push(...page.deadLetters.map(({ id }) => id));
      after = page.next ?? undefined;
    } while (after !== undefined);
    assert.deepEqual(ids, ['orders-b:2-0', 'orders-a:9-0', 'orders-b:9-0', 'orders-a:10-0']);
    assert.match(
      refusalOf(await port.deadLetters({ ...of, consumerGroup: 'biling' }, { limit: 1 })),
      /^unknownConsumerGroup/,
    );
  });

  it('keep every byte of the largest body, and are resent once for their group', async (t) => {
    const { a, port, of } = await billing(t);
    const body = Buffer.alloc(1024 * 1024, Buffer.from([0xff, 0, 0x1b, 0xc3]));
    for (const id of '123456') await putAside(a, id, body);
    assert.equal(given(await port.deadLetters(of, { limit: 50 })).deadLetters.length, 6);
    const shown = given(await port.deadLetter(of, 'orders-a:1-0'));
    assert.ok(shown.bodyBase64 === body.toString('base64'));
    assert.equal(shown.reason, 'zu groß');
    await Promise.all([1, 2].map(() => port.settle(of, 'resend', ['orders-a:1-0'])));
    const entries = await a.xrangeBuffer(queue(2), '-', '+');
    assert.deepEqual(
      entries.map(([, fields]) => fields.map((field) => (field.equals(body) ? 'the body' : String(field)))),
      [['onlyFor', 'billing', 'id', 'm', 'body', 'the body']],
    );
    assert.equal(await a.xlen(DEAD), 5);
  });

  it('stay where one id is unknown or the server is full, which still drops them', async (t) => {
    const { a, port, of } = await billing(t);
    await putAside(a, '1');
    for (const unknown of ['orders-a:2-0', 'orders-b:1-0', 'other:1-0'])
      assert.match(refusalOf(await port.settle(of, 'drop', ['orders-a:1-0', unknown])), /^unknownDeadLetter/);
    await a.config('SET', 'maxmemory', '1');
    assert.match(refusalOf(await port.settle(of, 'resend', ['orders-a:1-0'])), /^brokerFull/);
    assert.deepEqual(given(await port.settle(of, 'drop', ['orders-a:1-0'])), { count: 1 });
  });
});
