/** Removes an application, and says who may use its topics afterwards. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { TopicUse } from '../../core/primitives/applications.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import type { Application } from '../../core/state/applications/application.ts';
import { requireApplication } from '../../core/state/applications/commands.ts';
import { granteesOf } from '../../core/state/applications/grants.ts';
import { resolveTopic, type TopicAccess } from '../../core/state/applications/topic-access.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { propose, serve } from '../endpoint.ts';

const NAMES_SHOWN = 10;

const namesOf = (owned: Application['topics']): string =>
  firstNames(
    owned.map(({ name }) => name),
    NAMES_SHOWN,
  );

function granteesText(access: TopicAccess, use: TopicUse): string {
  const grantees = granteesOf(access, use);
  return grantees === 'all' ? 'all' : firstNames(grantees, NAMES_SHOWN);
}

function topicNotes(state: MetadataState, { cluster, topics }: Application): string[] {
  if (topics.length === 0) return [];
  const kept = topics
    .flatMap(({ name }) => resolveTopic(state, cluster, name) ?? [])
    .map(
      ({ name, access }) =>
        `Topic ${name} keeps its grants: read by ${granteesText(access, 'read')}; written by ${granteesText(access, 'write')}.`,
    );
  return [
    ...kept,
    state.enforcesGrants
      ? 'Other applications stay refused until an operator gives the topic to an application, with `pollux apply`.'
      : 'This tier does not enforce grants, so all producers and consumers may still use the topics.',
  ];
}

function removalNotes(state: MetadataState, application: Application): string[] {
  const { name, consumerGroups } = application;
  const notes = topicNotes(state, application);
  if (consumerGroups.length > 0)
    notes.push(`Tokens of ${name} can no longer join its consumer groups: ${namesOf(consumerGroups)}.`);
  return notes;
}

export const applicationRemovalPlan = serve(
  ENDPOINTS.applicationRemovalPlan,
  ({ parameters, query, ports }) => {
    const state = ports.nodeApi.state();
    const found = requireApplication(state, query.cluster, parameters.application);
    return found.ok ? accepted({ notes: removalNotes(state, found.value) }) : found;
  },
);

export const applicationRemove = serve(
  ENDPOINTS.applicationRemove,
  async ({ parameters, query, by, ports }) => {
    const state = ports.nodeApi.state();
    const found = requireApplication(state, query.cluster, parameters.application);
    if (!found.ok) return found;
    const notes = removalNotes(state, found.value);
    const { cluster, name } = found.value;
    const committed = await propose(ports, {
      type: 'application.remove',
      cluster,
      name,
      by,
      wallMs: ports.clock.now().wallMs,
    });
    return committed.ok ? accepted({ ...committed.value, notes }) : committed;
  },
);
