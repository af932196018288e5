import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accepted, type Result, refused } from '../../../../src/core/primitives/refusal.ts';
import type { Inventory } from '../../../../src/governance/topics/inventory.ts';
import { takeInventory } from '../../../../src/governance/worker/sampling/inventory.ts';

const EMPTY: Inventory = { consumerGroups: [], undeclaredTopics: [], problems: [] };

const ANSWERS: Readonly<Record<string, Result<Inventory>>> = {
  whole: accepted(EMPTY),
  partial: accepted({ ...EMPTY, problems: ['one broker is down'] }),
  silent: refused('brokerUnreachable', 'no broker answers'),
};

test('an inventory names each external cluster that was not read, whatever its problem says', async () => {
  const broker = { inventory: async ({ group }: { group: string }) => ANSWERS[group] };
  const ports = {
    node: {
      samplingPlan: async () => ({ holders: [] }),
      undeclaredPlaces: async () => ({ masters: [], declaredTopics: new Set() }),
      externalTasks: async () =>
        Object.keys(ANSWERS).map((name) => ({ external: { kind: 'kafka', key: `default/${name}` } })),
    },
    results: { samplesOf: async () => ({ samples: [], problems: [] }) },
    withBrokers: (work: (brokerOf: () => typeof broker) => unknown) => work(() => broker),
  } as unknown as Parameters<typeof takeInventory>[0];
  const { unreadClusters } = await takeInventory(ports, 'default');
  assert.deepEqual(Object.fromEntries(unreadClusters ?? []), {
    'default/partial': 'one broker is down',
    'default/silent': 'no broker answers',
  });
});
