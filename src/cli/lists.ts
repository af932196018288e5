/** Reads the lists that grow with the tier, page by page. */

import type { AnswerOf } from '../contract/endpoints.ts';
import { readPages } from '../core/primitives/pages.ts';
import type { AdminAnswer, AdminClient } from '../sdk/admin-client.ts';

type Client = Pick<AdminClient, 'call'>;

/** Without `cluster`, the groups of all clusters. */
export const listGroups = (client: Client, cluster?: string): Promise<AdminAnswer<AnswerOf<'groupList'>>> =>
  readPages('groups', (page) => client.call('groupList', { query: { cluster, ...page } }));

export const listTopics = (client: Client, cluster: string): Promise<AdminAnswer<AnswerOf<'topicList'>>> =>
  readPages('topics', (page) => client.call('topicList', { query: { cluster, ...page } }));

export const listConsumerGroups = (
  client: Client,
  cluster: string,
): Promise<AdminAnswer<AnswerOf<'consumerGroupList'>>> =>
  readPages('consumerGroups', (page) => client.call('consumerGroupList', { query: { cluster, ...page } }));

export const listBrokerSets = (client: Client): Promise<AdminAnswer<AnswerOf<'brokerSetList'>>> =>
  readPages('brokerSets', (query) => client.call('brokerSetList', { query }));
