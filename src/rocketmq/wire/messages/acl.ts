/** A broker's lists of its users and of their rights, under ACL 2.0. */
import { z } from 'zod';
import { listOf } from '../parse.ts';

/** The broker sends each password in clear text. */
export const aclUsersSchema = listOf(
  z.object({
    username: z.string(),
    password: z.string().nullish(),
    userType: z.string().nullish(),
    userStatus: z.string().nullish(),
  }),
);

const entrySchema = z.object({
  resource: z.string(),
  actions: listOf(z.string()),
  sourceIps: listOf(z.string()),
  decision: z.string(),
});

export const aclRightsSchema = listOf(
  z.object({
    /** Such as `User:shop`. */
    subject: z.string(),
    policies: listOf(z.object({ entries: listOf(entrySchema) })),
  }),
);
