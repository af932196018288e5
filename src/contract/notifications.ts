/** Schemas of notifications. */
import { z } from 'zod';
import { bare, read, write } from './endpoint-shapes.ts';

export const notificationEndpoints = {
  silenceList: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/silences',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  silenceAdd: {
    ...write,
    ...bare,
    method: 'POST',
    path: '/v1/silences',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  silenceRemove: {
    ...write,
    ...bare,
    method: 'DELETE',
    path: '/v1/silences/:id',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  webhookSecret: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/applications/:application/webhook-secret',
    summary: '',
    body: null,
    answer: z.object({}),
  },
} as const;
