/** What a failure would cost. */
import type { EndpointShape } from './endpoint-shapes.ts';

export const whatIfEndpoints = {} as const satisfies Record<string, EndpointShape>;
