/** Grants are enforced in a tier that ran without them. Meanwhile, one team keeps reading another team's topic. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { eventually } from '../support/eventually.ts';
import { operate, prepareGround } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { repeatOn, YOUNG_LEADER } from '../support/repeat-on.ts';
import { environmentOf } from '../support/tier.ts';
import { addTeam } from './teams.ts';

longFile('operations');

test("the plan's lines keep a running consumer going", async (t) => {
  const ground = await prepareGround({ layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }] });
  const pay = await addTeam(ground, 'pay');
  const shop = await addTeam(ground, 'shop');
  const payments = { queues: { 'orders-a': 2 } };
  assert.equal((await pay.apply({ topics: { payments } })).code, 0);
  assert.equal((await shop.apply({ consumerGroups: { mailer: {} } })).code, 0);
  const handled = new Set<string>();
  const problems = new Set<string>();
  const nodes = ground.tier.urls;
  const producer = new Producer({ nodes, token: pay.token, application: 'pay' });
  const consumer = new Consumer({
    nodes,
    token: shop.token,
    application: 'shop',
    topic: 'payments',
    consumerGroup: 'mailer',
    handler: ({ id }) => void handled.add(id),
    onEvent: (event) => event.type === 'problem' && problems.add(event.code),
  });
  t.after(() => Promise.all([consumer.close(), producer.close()]).finally(() => ground.close()));
  consumer.start();
  const goesOn = async (): Promise<void> => {
    for (let count = 0; count < 20; count += 1) {
      const { id } = await producer.send('payments', { body: 'x' });
      await eventually('the message is handled', () => handled.has(id));
    }
    assert.ok(!problems.has('notPermitted'));
  };
  await goesOn();
  const doctor = await runPollux(['doctor'], environmentOf(ground.tier));
  assert.match(doctor.stdout + doctor.stderr, /secure\s+enforce-grants/);
  const plan = await repeatOn([YOUNG_LEADER], () => operate(ground, 'secure enforce-grants --plan'));
  t.diagnostic(plan);
  assert.match(plan, /payments +default\/pay +shop +reads +consumer group mailer/);
  await assert.rejects(operate(ground, 'secure enforce-grants'), /apply them first/);
  const lines = parse(/# in the file of default\/pay.*?\n\n/s.exec(plan)?.[0] ?? '');
  assert.equal(
    (await pay.apply({ topics: { payments: { ...payments, ...lines.topics.payments } } })).code,
    0,
  );
  assert.match(await operate(ground, 'secure enforce-grants'), /^grants are enforced/);
  await goesOn();

  await pay.apply({ topics: { payments } });
  await eventually('without the lines, the consumer is refused', () => problems.has('notPermitted'));
});
