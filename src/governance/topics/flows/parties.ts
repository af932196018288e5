/** The application towards whose share of a limit a flow or a topic counts. */
import { type Ownership, partyOf } from '../../../core/state/applications/ownership.ts';
import type { FlowName, QualifiedTopicName } from './views.ts';

export const partyOfFlow = (ownership: Ownership, { cluster, consumerGroup }: FlowName): string =>
  partyOf(ownership.ofConsumerGroup(cluster, consumerGroup)?.application);

export const partyOfTopic = (ownership: Ownership, { cluster, topic }: QualifiedTopicName): string =>
  partyOf(ownership.ofTopic(cluster, topic)?.application);
