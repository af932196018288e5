/** Schemas of weekly-report. */
import { z } from 'zod';
import { bare, read } from './endpoint-shapes.ts';

export const weeklyReportEndpoints = {
  weeklyReport: {
    ...read,
    ...bare,
    method: 'GET',
    path: '/v1/inspection/report',
    summary: '',
    body: null,
    answer: z.object({}),
  },
} as const;
