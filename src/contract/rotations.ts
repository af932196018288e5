/** Rotations, their schedules and their reports. */
import type { EndpointShape } from './endpoint-shapes.ts';

export const rotationEndpoints = {} as const satisfies Record<string, EndpointShape>;
