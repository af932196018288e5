/** The parts of the state that the worker needs for probe messages. */
import type { NodeSide } from './ports.ts';

export type InspectionCalls = Record<never, never>;

export const inspectionCalls = (_side: NodeSide): InspectionCalls => ({});
