/** The type of an entry in the endpoint table, and the parts that many entries share. */
import { z } from 'zod';
import type { Permission } from '../core/access/roles.ts';
import { clusterQuerySchema } from './scalars.ts';

export type EndpointShape = {
  readonly method: 'GET' | 'POST' | 'PATCH' | 'DELETE';
  /** The URL path, in which parameters are written `:name`. */
  readonly path: string;
  readonly summary: string;
  /** True if the request changes something, so a client must not repeat it while its outcome is unknown. */
  readonly changes: boolean;
  readonly parameters: z.ZodType;
  readonly query: z.ZodType;
  /** The schema of the request body; null if the endpoint takes none. */
  readonly body: z.ZodType | null;
  readonly answer: z.ZodType;
  readonly successStatus: 200 | 201 | 202;
  /** `events`: an open stream of server-sent events, each with one `answer` as its data. `file`: bytes. */
  readonly answerKind: 'json' | 'events' | 'file';
};

export type EndpointAccess<Needed extends Permission = Permission> = {
  readonly permission: Needed;
  /**
   * The lower permission that is enough if the request only asks for a plan or a preview. Leave it out if the plan makes
   * a node log in at a server that the caller chooses, as `groupAdd` does: a reader could collect Redis passwords with it.
   */
  readonly planPermission?: Permission;
};

export type EndpointEntry = EndpointShape & EndpointAccess;

export const none = z.strictObject({});

const json = { successStatus: 200, answerKind: 'json' } as const;

/** An entry begins with one of these three, which take the permission that the endpoint needs. */
export const read = <Needed extends Permission>(permission: Needed) =>
  ({ ...json, method: 'GET', changes: false, body: null, permission }) as const;
export const write = <Needed extends Permission>(permission: Needed) =>
  ({ ...json, method: 'POST', changes: true, permission }) as const;
export const remove = <Needed extends Permission>(permission: Needed) =>
  ({ ...json, method: 'DELETE', changes: true, body: null, permission }) as const;

/** For an endpoint without path parameters and without a query string. */
export const bare = { parameters: none, query: none } as const;
/** For an endpoint without path parameters whose query string takes only `?cluster=`. */
export const ofCluster = { parameters: none, query: clusterQuerySchema } as const;
