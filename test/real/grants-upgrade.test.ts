/**
 * Upgrades a tier from the release at commit 2e89f2db, and then enforces grants. Meanwhile, one team keeps
 * reading another team's topic with that release's SDK.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { eventually } from '../support/eventually.ts';
import { operate } from '../support/ground.ts';
import { leftOutIf } from '../support/left-out.ts';
import { longFile } from '../support/long.ts';
import { polluxEntry } from '../support/pollux-process.ts';
import { repeatOn, YOUNG_LEADER } from '../support/repeat-on.ts';
import { buildFormer, whyNoFormer } from './former-build.ts';
import { addTeam } from './teams.ts';
import { UpgradedTier } from './upgraded-tier.ts';

longFile('operations');

const RELEASE = '2e89f2db';

test("the plan's lines keep a running consumer going", leftOutIf(whyNoFormer(RELEASE)), async (t) => {
  const former = buildFormer(RELEASE);
  const upgraded = await UpgradedTier.start(former.entry);
  const { ground } = upgraded;
  const pay = await addTeam(ground, 'pay');
  const shop = await addTeam(ground, 'shop');
  const payments = { queues: { [ground.groups[0]?.name ?? '']: 2 } };
  assert.equal((await pay.apply({ topics: { payments } })).code, 0);
  assert.equal((await shop.apply({ consumerGroups: { mailer: {} } })).code, 0);
  const { Consumer, Producer }: typeof import('../../src/sdk/index.ts') = await import(
    former.packageFile('sdk')
  );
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
  t.after(() => Promise.all([consumer.close(), producer.close()]).finally(() => upgraded.close()));
  consumer.start();
  const goesOn = async (): Promise<void> => {
    for (let count = 0; count < 20; count += 1) {
      const { id } = await producer.send('payments', { body: 'x' });
      await eventually('the message is handled', () => handled.has(id));
    }
    assert.ok(!problems.has('notPermitted'));
  };
  for (const node of upgraded.nodes) {
    await goesOn();
    await node.stop();
    upgraded.programs.set(node.name, polluxEntry);
    await node.start();
    await eventually(`${node.name} is current again`, () => upgraded.isReady(node));
  }
  await eventually('the upgrade is finished', () => operate(ground, 'tier upgrade finish'));
  const doctor = await upgraded.pollux('doctor');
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
  await eventually('without the lines, the released consumer is refused', () => problems.has('notPermitted'));
});
