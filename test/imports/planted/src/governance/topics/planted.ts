// caught by: governance-topics-imports
import type { Thing } from '../../core/promotion/thing.ts';
export type Planted = Thing;
