// caught by: governance-applications-imports
import type { Thing } from '../../core/promotion/thing.ts';
export type Planted = Thing;
