/** What one node finds on its own machine, and which brokers it cannot reach. `pollux doctor` asks every node. */

import { z } from 'zod';
import { bare, type EndpointEntry, read } from './endpoint-shapes.ts';
import { countSchema, knownNameSchema } from './scalars.ts';
import { securityGapsSchema } from './status.ts';

const machineSchema = z.object({
  /** Null where the operating system does not say. */
  openFiles: z.object({ used: countSchema, limit: countSchema }).nullable(),
  /** The free space of the data directory's file system. */
  freeBytes: z.number().nullable(),
  writesBackups: z.boolean(),
  /** Whether the configuration names the operators' webhook. */
  hasOperatorsWebhook: z.boolean(),
});
export type MachineAnswer = z.infer<typeof machineSchema>;

export const checkEndpoints = {
  checks: {
    ...read('read'),
    ...bare,
    path: '/v1/checks',
    summary:
      "Check this node's open files, disk space and security, and list the brokers that it cannot reach",
    answer: z.object({
      node: knownNameSchema,
      machine: machineSchema.nullable(),
      /** The number of Redis servers and brokers, and the number of those that this node does not reach. */
      brokers: countSchema,
      unreached: countSchema,
      /** The names and addresses of the first few that it does not reach. */
      examples: z.array(z.string()),
      securityGaps: securityGapsSchema,
      /** The messages about this node's certificates that expire soon. */
      expiringCertificates: z.array(z.string()),
      /**
       * The first messages about expiring certificates of Redis servers and brokers, the number of servers whose certificate could
       * not be read, and the first addresses of those. Only the leader has this field, and it is null if the leader cannot tell.
       */
      serverCertificates: z
        .object({ problems: z.array(z.string()), unread: countSchema, examples: z.array(z.string()) })
        .nullish(),
      /**
       * The number of RocketMQ's brokers, and what is wrong with their settings and ACL users or could not be read. Only the leader
       * of a tier with such brokers has this field. A caller who may not read brokers' settings gets only the number of findings.
       */
      brokerSettings: z
        .object({
          brokers: countSchema,
          findings: z.array(z.object({ level: z.enum(['problem', 'advice']), text: z.string() })),
        })
        .optional(),
      /**
       * RocketMQ's brokers, by whether their hook for rate limits asks the leader for shares. Absent without such brokers, and null if
       * the leader cannot tell. `isNeeded`: a broker without the hook has a topic with a limit.
       */
      rateLimitHooks: z
        .object({ present: z.array(z.string()), absent: z.array(z.string()), isNeeded: z.boolean() })
        .nullish(),
    }),
  },
} as const satisfies Record<string, EndpointEntry>;
