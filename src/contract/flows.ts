/** Schemas of flows. */
import { z } from 'zod';
import { bare, read } from './endpoint-shapes.ts';

export const flowEndpoints = {
  flowList: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/flows',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  flowGet: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/flow',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  topicRateList: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/topic-rates',
    summary: '',
    body: null,
    answer: z.object({}),
  },
} as const;
