/**
 * A group's own login and TLS settings, which replace those in the nodes' configuration. Passwords and the private key
 * are encrypted with the steering secret.
 */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { opaqueSchema, type Replicated } from '../state-parts.ts';

const pemSchema = z.string().max(LIMITS.pemCharacters);
const sealedSchema = z.string().max(2 * LIMITS.pemCharacters);

/** If either field is set, the group uses neither `redis.applicationPassword` nor `redis.admin` of the nodes. */
export const groupLoginSchema = z.strictObject({
  /** The password of the user `default`. */
  password: sealedSchema.optional(),
  admin: z.strictObject({ username: opaqueSchema, password: sealedSchema }).optional(),
});
export type GroupLogin = Replicated<typeof groupLoginSchema>;

const groupTlsSchema = z.strictObject({
  /** Without `ca` and `certificate`, the files of the nodes' `redis.tls` are used. */
  ca: pemSchema.optional(),
  certificate: pemSchema.optional(),
  key: sealedSchema.optional(),
  serverName: opaqueSchema.optional(),
  verifyName: z.boolean().optional(),
});
export type GroupTls = Replicated<typeof groupTlsSchema>;

export const groupAccessSchema = groupLoginSchema.extend({
  /** False is plain text, even if the nodes have `redis.tls`. */
  tls: groupTlsSchema.or(z.literal(false)).optional(),
  /** Set once an operator has moved the group to other ports. From then on pollux sets `tls-replication` itself. */
  replicatesByTls: z.boolean().optional(),
});
export type GroupAccess = Replicated<typeof groupAccessSchema>;

export const hasLogin = ({ password, admin }: GroupLogin = {}): boolean => (password ?? admin) !== undefined;

/** `access` with the parts that `change` has. A login is replaced as a whole. */
export function accessAfter(access: GroupAccess | undefined, change: GroupAccess): GroupAccess {
  const { password: _password, admin: _admin, ...withoutLogin } = access ?? {};
  return { ...(hasLogin(change) ? withoutLogin : access), ...change };
}

/** `access` after the password of a user has changed, so that the login keeps working for new servers. */
export function withChangedPassword(access: GroupAccess, user: string, password: string): GroupAccess {
  return {
    ...access,
    ...(user === 'default' && access.password !== undefined && { password }),
    ...(user === access.admin?.username && { admin: { username: user, password } }),
  };
}
