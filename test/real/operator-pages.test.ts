/** What the operators' receiver gets from real nodes when the leader's call fails, and when no leader is left. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { eventually } from '../support/eventually.ts';
import { prepareGround } from '../support/ground.ts';
import { startReceiver } from '../support/webhook-receiver.ts';

test("a follower repeats the leader's unanswered page, and the last node resolves its own page after a restart", async (t) => {
  const receiver = await startReceiver();
  t.after(receiver.close);
  process.env['OPERATORS_WEBHOOK'] = receiver.url;
  // The leader's own retry would come only after this timeout.
  const webhooks = { operators: { environment: 'OPERATORS_WEBHOOK' }, timeoutMs: 60_000 };
  const { tier, groups, close } = await prepareGround({
    layout: [{ group: 'orders', sites: ['idc-a', 'idc-b'] }],
    policy: 'cross-idc',
    onShortage: 'block',
    tier: { configuration: { governance: { webhooks } } },
  });
  t.after(close);
  const callsOf = (name: string, type: string) =>
    receiver.calls.filter((call) => call.data.name === name && call.type === type);

  receiver.answer.status = null;
  await groups[0]?.servers[1]?.redis.kill();
  const first = await eventually('a node calls', () => callsOf('shortage', 'alert.raised')[0] ?? null);
  receiver.answer.status = 204;
  const copy = await eventually('another node calls', () => callsOf('shortage', 'alert.raised')[1] ?? null);
  assert.deepEqual([copy.id, copy.body], [first.id, first.body]);
  assert.match(String(copy.data['message']), /^Clients of default\/orders /);

  const leader = await tier.leader();
  const others = tier.nodes.filter((node) => node !== leader);
  await Promise.all(others.map((node) => node.kill()));
  const page = await eventually(
    'the last node pages',
    () => callsOf('noMajority', 'alert.raised')[0] ?? null,
  );
  for (const { data } of [copy, page]) t.diagnostic(String(data['message']));
  await eventually('the node has saved its page', async () =>
    (await readFile(join(leader.dataDirectory, 'open-pages.json'), 'utf8')).includes('noMajority'),
  );
  await leader.kill();
  await Promise.all([leader.start(), others[0]?.start()]);
  await eventually('that page is cleared', () =>
    callsOf('noMajority', 'alert.cleared').some(({ data }) => data['id'] === page.data['id']),
  );
});
