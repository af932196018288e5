/** Schemas of inspection. */
import { z } from 'zod';
import { bare, read } from './endpoint-shapes.ts';

export const inspectionEndpoints = {
  inspectionGet: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/inspection',
    summary: '',
    body: null,
    answer: z.object({}),
  },
} as const;
