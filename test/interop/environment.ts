/** The environment variables that README.md lists. `rocketmq/jars.ts` reads its own, because this file depends on it. */
import { z } from 'zod';
import { KINDS } from './governance/brokers.ts';
import { CONTROLLERS } from './rocketmq/stock-tier.ts';

const flag = z.stringbool().default(false);

export const ENVIRONMENT = z
  .object({
    INTEROP_KEEP: flag,
    INTEROP_STOCK: flag,
    INTEROP_CONTROLLER: z.enum(CONTROLLERS).default('jRaft'),
    INTEROP_RECORD: flag,
    INTEROP_KIND: z.enum(KINDS).optional(),
    INTEROP_SEED: z.coerce.number().int().default(1),
    INTEROP_RELEASE: z.string().optional(),
  })
  .refine(
    ({ INTEROP_RECORD, INTEROP_STOCK }) => INTEROP_STOCK || !INTEROP_RECORD,
    'INTEROP_RECORD needs INTEROP_STOCK',
  )
  .parse(process.env);
