/** Sessions of producers and consumers. */
import type { EndpointShape } from './endpoint-shapes.ts';

export const sessionEndpoints = {} as const satisfies Record<string, EndpointShape>;
