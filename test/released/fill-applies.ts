/** Gives the tier of `fill.ts` an approved grant, a topic that has lost its application, and a refused apply. */
import { eventually } from '../support/eventually.ts';
import { applicationNamed, enforceGrants } from './fill-grants.ts';
import { queuesOn, scopedToken } from './fill-topics.ts';
import { type OneNode, taken } from './one-node.ts';

/** `make.ts` records the answers to these requests. */
export const APPLY_PATHS = [
  '/v1/applications/warehouse',
  '/v1/applications/warehouse/removal-plan',
  '/v1/applications/raced',
  '/v1/topics/orphaned',
];

async function addOwnedTopic(node: OneNode, owner: string, name: string): Promise<void> {
  await taken(node, 'POST', '/v1/topics', { name, queues: queuesOn('events', 2) });
  const topics = [{ name, queues: { events: 2 }, grants: { read: ['checkout'] } }];
  await taken(node, 'POST', '/v1/applications', { application: { ...applicationNamed(owner), topics } });
}

async function approveGrant(node: OneNode): Promise<void> {
  await addOwnedTopic(node, 'warehouse', 'parcels');
  const application = applicationNamed('shipping');
  await taken(node, 'POST', '/v1/applications', { application });
  await enforceGrants(node, true);
  const file = { application: { ...application, writesTo: ['parcels'] }, request: 'we send the parcels' };
  const answer = await node.call('POST', '/v1/applications', file, scopedToken('shipping-owner'));
  const { request } = answer.body as { request: { id: string } };
  await taken(node, 'POST', `/v1/requests/${request.id}/decision`, { decision: 'approve', reason: 'agreed' });
  await enforceGrants(node, false);
}

/**
 * Applies two files of one application at once, which both add the same consumer group. If both are planned before either
 * is committed, the second transaction is refused after it has replaced the application.
 */
async function raceApplies(node: OneNode): Promise<void> {
  let attempt = 0;
  await eventually('one of two concurrent applies is refused', async () => {
    attempt += 1;
    const application = { ...applicationNamed('raced'), consumerGroups: [{ name: `raced-${attempt}` }] };
    const answers = await Promise.all(
      ['S1', 'S4'].map((serviceClass) =>
        node.call('POST', '/v1/applications', { application: { ...application, class: serviceClass } }),
      ),
    );
    return answers.some(({ body }) => JSON.stringify(body).includes('"outcome":"failed"'));
  });
}

export async function fillApplies(node: OneNode): Promise<void> {
  await approveGrant(node);
  await addOwnedTopic(node, 'retired', 'orphaned');
  await taken(node, 'DELETE', '/v1/applications/retired');
  await raceApplies(node);
}
