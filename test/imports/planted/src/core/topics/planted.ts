// caught by: core-topics-imports
import type { Thing } from '../promotion/thing.ts';
export type Planted = Thing;
