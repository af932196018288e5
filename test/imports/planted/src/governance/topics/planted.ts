// caught by: core-topics-imports
import type { Thing } from '../../core/promotion/thing.ts';
export type Planted = Thing;
