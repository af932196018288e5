// caught by: governance-worker-imports
import type { Thing } from '../../platform/thing.ts';
export type Planted = Thing;
