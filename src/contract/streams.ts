/** What Streams hold: backlogs and dead letters. */
import type { EndpointShape } from './endpoint-shapes.ts';

export const streamEndpoints = {} as const satisfies Record<string, EndpointShape>;
