/** The last calls of a node whose tier is replaced, from its pager to a real receiver. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { aboutGroup } from '../../../../src/core/alerts/subject.ts';
import { nodeName, parseGroupKey } from '../../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { noticed, OPERATORS } from '../../../../src/governance/paging/notices.ts';
import { OwnPages } from '../../../../src/governance/paging/own-pages.ts';
import { notificationCalls, StandbySide } from '../../../../src/governance/worker/node-side/notifications.ts';
import type { NodeSide } from '../../../../src/governance/worker/node-side/ports.ts';
import { StandbyNotifier } from '../../../../src/governance/worker/notifications/standby.ts';
import { alertOf } from '../../../support/alerts.ts';
import { eventually } from '../../../support/eventually.ts';
import { startReceiver, webhookSettings } from '../../../support/webhook-receiver.ts';
import { ledgerWith } from '../../applications/owner-fixture.ts';

const self = nodeName('a');
const full = alertOf('masterFull', aboutGroup(parseGroupKey('main/orders')), 'Writes are refused.', 0);
const replaced = alertOf('tierReplaced', { kind: 'node', node: self }, 'The tier is replaced.', 0);

/** The node has one page to resolve, and its first call has failed. The clock stands still, so the backoff never ends. */
async function nodeInBackoff(t: TestContext) {
  const receiver = await startReceiver();
  t.after(receiver.close);
  receiver.answer.status = 503;
  const { store } = ledgerWith({});
  const clock = { now: () => ({ monotonicMs: 0, wallMs: 0 }) };
  const nodeApi = {
    state: () => store,
    alerts: () => [],
    status: () => ({ leader: null, lastIndex: 7 }),
    isCurrent: () => false,
    nodeHealth: () => ({ self, nodes: [] }),
  };
  const saved = new OwnPages(null);
  saved.open('unqueued', 'old', 'first', noticed(OPERATORS, full));
  const pageStore = { load: () => saved.record(), save: () => undefined };
  const side = {
    nodeApi: nodeApi as unknown as NodeSide['nodeApi'],
    clock,
    current: async () => accepted(null),
  };
  const ofOperators = { tellsOperators: true, nodeAlerts: () => [replaced], pageStore };
  const standby = new StandbySide(side, ofOperators);
  const events: unknown[] = [];
  const node = {
    ...notificationCalls(side, ofOperators, standby),
    log: (_level: string, { event }: { event: string }) => events.push(event),
  };
  const notifier = new StandbyNotifier({
    node: node as unknown as ConstructorParameters<typeof StandbyNotifier>[0]['node'],
    brokers: { clock, webhooks: webhookSettings({ operators: receiver.url }) },
  });
  await notifier.tick();
  await eventually('the first call has failed', () => events.includes('webhook.failed'));
  return { receiver, standby, notifier };
}

test('a stopping node calls a receiver that is back, without waiting for its backoff', async (t) => {
  const { receiver, standby, notifier } = await nodeInBackoff(t);
  receiver.answer.status = 204;
  const stopped = standby.beforeStop();
  await eventually('the page is resolved', async () => {
    await notifier.tick();
    return receiver.heard().includes('alert.cleared masterFull');
  });
  await stopped;
});

test('a stopping node names the pages that it could not resolve in time', async (t) => {
  const { standby } = await nodeInBackoff(t);
  assert.deepEqual(await standby.beforeStop(), [full.id, 'tierReplaced/tier']);
});
