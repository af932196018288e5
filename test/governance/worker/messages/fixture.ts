/** The worker's requests about messages, on the real code of every kind, with a fake node and without a thread. */
import assert from 'node:assert/strict';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import { withBrokers } from '../../../../src/governance/brokers/kinds.ts';
import type {
  MessageViews,
  SearchPage,
  SearchQuery,
} from '../../../../src/governance/topics/messages/views.ts';
import type { FeaturePorts } from '../../../../src/governance/worker/feature.ts';
import { messageViews } from '../../../../src/governance/worker/messages/requests.ts';
import { messageCalls } from '../../../../src/governance/worker/node-side/messages.ts';
import type { NodeSide } from '../../../../src/governance/worker/node-side/ports.ts';
import type { FakeNode } from '../../../http/fake-node.ts';
import { workerParts } from '../sampling/worker-parts.ts';

export function messageViewsOf(nodeApi: FakeNode, given: Parameters<typeof workerParts>[1]): MessageViews {
  const { node, brokers, host } = workerParts(nodeApi, given);
  Object.assign(node, messageCalls({ nodeApi, current: async () => accepted(null) } as unknown as NodeSide));
  const ports: Partial<FeaturePorts> = {
    node,
    brokers,
    applications: () => {
      const all = [...nodeApi.store.applications.values()];
      return { all, ...ownershipOf(all) };
    },
    withBrokers: (request) => withBrokers(host, request),
  };
  return messageViews(ports as FeaturePorts);
}

/** Reads all pages of a search, by default as an operator in the topic `orders`. */
export async function searchAll(views: MessageViews, query: Partial<SearchQuery>) {
  const pages: SearchPage[] = [];
  let cursor: string | undefined;
  do {
    const page = await views.messageSearch({
      topic: 'orders',
      reader: 'operator',
      limit: 20,
      ...query,
      cursor,
    });
    assert.ok(page.ok, JSON.stringify(page));
    assert.deepEqual(page.value.problems, []);
    pages.push(page.value);
    cursor = page.value.next ?? undefined;
  } while (cursor !== undefined);
  const messages = pages.flatMap((page) => page.messages);
  return {
    pages,
    messages,
    ids: messages.map(({ id }) => id),
    notes: pages.flatMap(({ notes }) => notes).join(' '),
  };
}
