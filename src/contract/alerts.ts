/** What needs an operator. */
import { z } from 'zod';
import { ALERT_CODES } from '../core/primitives/alert-code.ts';
import { knownNameSchema, wallMsSchema } from './scalars.ts';

export const alertSchema = z.object({
  cluster: knownNameSchema,
  group: knownNameSchema,
  /** Only in an alert about a node. Its `cluster` is then `(tier)`, which is no valid name, and `group` repeats the node. */
  node: knownNameSchema.optional(),
  code: z.enum(ALERT_CODES),
  /** Tells alerts of one code apart. A cause keeps its meaning; later releases add further ones. */
  cause: z.string().optional(),
  /** What is the matter, what is missing, and the exact command that helps. */
  message: z.string(),
  sinceWallMs: wallMsSchema,
});

export type AlertAnswer = z.infer<typeof alertSchema>;
