/** What benchmarks and their `commit-node` processes say to each other. */
import { z } from 'zod';

const start = z.strictObject({
  kind: z.literal('start'),
  node: z.string(),
  directory: z.string(),
  /** A folder with `ca.pem`, `node.pem` and `node.key`; null for plain text. */
  certificates: z.string().nullable(),
  nodes: z.array(z.strictObject({ name: z.string(), site: z.string(), port: z.int() })),
});
const commit = z.strictObject({
  kind: z.literal('commit'),
  commands: z.int().min(1),
  inFlight: z.int().min(1),
  commandBytes: z.int().min(100),
});

export const commitNodeQuestion = z.discriminatedUnion('kind', [
  start,
  commit,
  z.strictObject({ kind: z.literal('status') }),
]);

export const nothing = z.object({});
export const nodeStatus = z.object({ isLeader: z.boolean() });
export const committed = z.object({ elapsedMs: z.number() });

export type CommitNodeStart = z.infer<typeof start>;
export type CommitLoad = Omit<z.infer<typeof commit>, 'kind'>;
