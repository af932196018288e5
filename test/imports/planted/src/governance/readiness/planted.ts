// caught by: governance-readiness-imports
import type { Thing } from '../../core/promotion/thing.ts';
export type Planted = Thing;
