/** Schemas of applications. */
import { z } from 'zod';
import { bare, read, write } from './endpoint-shapes.ts';

export const applicationEndpoints = {
  applicationList: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/applications',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  applicationGet: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/applications/:application',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  applicationPlan: {
    ...read,
    ...bare,
    method: 'POST',
    path: '/v1/application-plans',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  applicationApply: {
    ...write,
    ...bare,
    method: 'POST',
    path: '/v1/applications',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  applicationRemove: {
    ...write,
    ...bare,
    method: 'DELETE',
    path: '/v1/applications/:application',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  unownedList: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/unowned',
    summary: '',
    body: null,
    answer: z.object({}),
  },
  applicationPolicySet: {
    ...write,
    ...bare,
    method: 'PATCH',
    path: '/v1/application-policy',
    summary: '',
    body: null,
    answer: z.object({}),
  },
} as const;
