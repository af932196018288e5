// caught by: worker-imports
import type { Thing } from '../../platform/thing.ts';
export type Planted = Thing;
