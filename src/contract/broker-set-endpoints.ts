/** The HTTP endpoints for RocketMQ broker sets, and for the routes of RocketMQ topics. */

import { z } from 'zod';
import { allocationPlanAnswerSchema, allocationPlanRequestSchema } from './allocation-plan.ts';
import {
  brokerSetHistoryAnswerSchema,
  brokerSetHistoryQuerySchema,
  brokerSetRecordSchema,
} from './broker-set-history.ts';
import {
  brokerSetChangeSchema,
  brokerSetDetailSchema,
  brokerSetListAnswerSchema,
  electAnswerSchema,
  electPlanSchema,
  electRequestSchema,
  topicNearListAnswerSchema,
  topicNearRequestSchema,
} from './broker-sets.ts';
import { bare, type EndpointEntry, none, read, write } from './endpoint-shapes.ts';
import { pageQuerySchema } from './pages.ts';
import { brokerNameSchema, committedSchema, countText, nameSchema } from './scalars.ts';

const ofBrokerSet = { parameters: z.strictObject({ brokerSet: brokerNameSchema }), query: none } as const;

export const brokerSetEndpoints = {
  brokerSetList: {
    ...read('read'),
    parameters: none,
    query: pageQuerySchema,
    path: '/v1/broker-sets',
    summary: 'List the RocketMQ broker sets of all clusters',
    answer: brokerSetListAnswerSchema,
  },
  brokerSetGet: {
    ...read('read'),
    ...ofBrokerSet,
    path: '/v1/broker-sets/:brokerSet',
    summary:
      'Get a RocketMQ broker set with its brokers, registrations and elections, and the failures that its clients are protected from',
    answer: brokerSetDetailSchema,
  },
  brokerSetChange: {
    ...write('operate'),
    ...ofBrokerSet,
    method: 'PATCH',
    path: '/v1/broker-sets/:brokerSet',
    summary:
      'Change the write policy, behaviour with too few slaves, detection time or unclean election of a broker set',
    body: brokerSetChangeSchema,
    answer: committedSchema,
  },
  brokerSetElect: {
    ...write('operate'),
    ...ofBrokerSet,
    path: '/v1/broker-sets/:brokerSet/elect',
    summary:
      'Make a broker the master of its broker set. The answer is sent once the broker has been elected',
    body: electRequestSchema,
    answer: electAnswerSchema,
  },
  brokerSetElectPlan: {
    ...read('read'),
    ...ofBrokerSet,
    query: z.strictObject({ to: countText(1, 999_999_999) }),
    path: '/v1/broker-sets/:brokerSet/elect-plan',
    summary: "Show what the election of the broker `to` would mean for the set's clients",
    answer: electPlanSchema,
  },
  brokerSetHistory: {
    ...read('read'),
    parameters: none,
    query: brokerSetHistoryQuerySchema,
    path: '/v1/broker-set-history',
    summary:
      'List the elections and lost masters of RocketMQ broker sets, newest first, with evidence and steps',
    answer: brokerSetHistoryAnswerSchema,
  },
  brokerSetHistoryGet: {
    ...read('read'),
    parameters: z.strictObject({ id: nameSchema }),
    query: none,
    path: '/v1/broker-set-history/:id',
    summary: 'Get one record from the history of broker sets',
    answer: brokerSetRecordSchema,
  },
  topicNearList: {
    ...read('read'),
    ...bare,
    path: '/v1/topic-nears',
    summary: 'List the nearness rules of RocketMQ topics',
    answer: topicNearListAnswerSchema,
  },
  topicNearSet: {
    ...write('own'),
    ...bare,
    path: '/v1/topic-nears',
    summary: 'Set or remove the nearness rule of a RocketMQ topic, or the default rule',
    body: topicNearRequestSchema,
    answer: committedSchema,
  },
  /** Stores nothing, so it needs no token although it is a POST. */
  allocationPlan: {
    ...bare,
    permission: 'read',
    method: 'POST',
    changes: false,
    path: '/v1/allocation-plans',
    summary:
      'Predict the queues of each consumer of a RocketMQ topic, and find the queues that would have no reader or several',
    body: allocationPlanRequestSchema,
    answer: allocationPlanAnswerSchema,
    successStatus: 200,
    answerKind: 'json',
  },
} as const satisfies Record<string, EndpointEntry>;
