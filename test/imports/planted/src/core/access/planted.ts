// caught by: core-access-imports
import type { Thing } from '../state/thing.ts';
export type Planted = Thing;
