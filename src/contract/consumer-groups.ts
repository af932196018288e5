/** Consumer groups. */
import type { EndpointShape } from './endpoint-shapes.ts';

export const consumerGroupEndpoints = {} as const satisfies Record<string, EndpointShape>;
