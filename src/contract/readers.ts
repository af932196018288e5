/** Readers: programs that read from a Redis group without being members. No answer holds a password. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { type EndpointEntry, read, remove, write } from './endpoint-shapes.ts';
import {
  addressSchema,
  clusterQuerySchema,
  committedSchema,
  knownNameSchema,
  nameSchema,
} from './scalars.ts';

const readerNameSchema = nameSchema.max(LIMITS.readerNameCharacters);

const readerDeclarationSchema = z.strictObject({
  name: readerNameSchema,
  /**
   * `replica`: an outside Redis server that pollux makes replicate from one of the group's slaves. `stream`: a backup
   * or change-capture tool.
   */
  role: z.enum(['replica', 'stream', 'exporter']),
  /** The address of a reader with the role `replica`. */
  address: addressSchema.nullable().default(null),
  /**
   * The password of the reader's user. For a replica, it is the password of the user `pollux` on that replica, or
   * null if none is needed. The handler validates it, because a schema's error message would repeat it.
   */
  password: z.string().nullable().default(null),
});

const readerListAnswerSchema = z.object({
  readers: z.array(
    z.object({
      name: knownNameSchema,
      role: z.string(),
      /** The name of the reader's ACL user on the group's servers. */
      user: z.string(),
      address: z.string().nullable(),
      /** The message of the reader's current alert, if any. */
      alert: z.string().nullable(),
    }),
  ),
  /** The addresses of the slaves that readers may replicate from. */
  sources: z.array(z.string()),
});

const ofGroup = { parameters: z.strictObject({ group: nameSchema }), query: clusterQuerySchema } as const;

export const readerEndpoints = {
  readerList: {
    ...read('read'),
    ...ofGroup,
    path: '/v1/groups/:group/readers',
    summary: 'List the reader accounts of a group, and the slaves that they may replicate from',
    answer: readerListAnswerSchema,
  },
  readerAdd: {
    ...write('administer'),
    ...ofGroup,
    path: '/v1/groups/:group/readers',
    summary:
      'Create a reader account for a replica, a backup or an exporter. An existing reader with the same name is replaced',
    body: readerDeclarationSchema,
    answer: committedSchema.extend({
      user: z.string(),
      /** The user that pollux needs on a password-protected replica, in order to set its replication source. */
      pointer: z.object({ name: z.string(), rights: z.string() }),
    }),
    successStatus: 201,
  },
  readerRemove: {
    ...remove('administer'),
    parameters: z.strictObject({ group: nameSchema, name: readerNameSchema }),
    query: clusterQuerySchema,
    path: '/v1/groups/:group/readers/:name',
    summary: 'Delete the account of a reader, and end its connections',
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
