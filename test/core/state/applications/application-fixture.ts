import type { ServiceClass } from '../../../../src/core/primitives/applications.ts';
import { consumerGroupName } from '../../../../src/core/primitives/identifiers.ts';
import type { Application } from '../../../../src/core/state/applications/application.ts';
import { MAIN } from '../ledger.ts';

export const applicationOf = (
  name: string,
  serviceClass: ServiceClass,
  topics: readonly string[],
): Application => ({
  cluster: MAIN,
  name: consumerGroupName(name),
  owner: `team-${name}`,
  contact: `#${name}`,
  businessLine: '',
  class: serviceClass,
  bounds: {},
  topics: topics.map((topic) => ({ name: topic, bounds: {} })),
  consumerGroups: [],
  appliedWallMs: 1,
});
