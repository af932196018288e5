// caught by: core-primitives-imports
import type { Thing } from '../state/thing.ts';
export type Planted = Thing;
