/** The parts of the state that the worker needs for the sampling of masters. */
import type { NodeSide } from './ports.ts';

export type SamplingCalls = Record<never, never>;

export const samplingCalls = (_side: NodeSide): SamplingCalls => ({});
