/** The type of an entry in the endpoint table, and the parts that many entries share. */
import { z } from 'zod';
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

export const none = z.strictObject({});

export const read = {
  method: 'GET',
  changes: false,
  body: null,
  successStatus: 200,
  answerKind: 'json',
} as const;
export const write = {
  method: 'POST',
  changes: true,
  successStatus: 200,
  answerKind: 'json',
} as const;
export const remove = {
  method: 'DELETE',
  changes: true,
  body: null,
  successStatus: 200,
  answerKind: 'json',
} as const;
/** For an endpoint without path parameters and without a query string. */
export const bare = { parameters: none, query: none } as const;
/** For an endpoint without path parameters whose query string takes only `?cluster=`. */
export const ofCluster = { parameters: none, query: clusterQuerySchema } as const;
