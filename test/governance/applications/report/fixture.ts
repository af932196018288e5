/** Applications for the tests of the weekly report. */
import { applicationSchema } from '../../../../src/core/state/applications/application.ts';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';

const application = (name: string, owner: string, serviceClass: string, topic: string, group: string) =>
  applicationSchema.parse({
    cluster: 'default',
    name,
    owner,
    contact: `${owner}@example.com`,
    businessLine: 'retail',
    class: serviceClass,
    bounds: {},
    appliedWallMs: 0,
    topics: [{ name: topic, bounds: {} }],
    consumerGroups: [{ name: group, bounds: {} }],
  });

const all = [
  application('shop', 'checkout', 'S1', 'orders', 'billing'),
  application('stats', 'analytics', 'S3', 'clicks', 'counting'),
];
export const APPLICATIONS = { all, ...ownershipOf(all) };
