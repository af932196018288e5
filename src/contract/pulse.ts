/** Live figures for pages. */
import type { EndpointShape } from './endpoint-shapes.ts';

export const pulseEndpoints = {} as const satisfies Record<string, EndpointShape>;
