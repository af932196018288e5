// caught by: core-what-if-imports
import type { Thing } from '../groups/thing.ts';
export type Planted = Thing;
