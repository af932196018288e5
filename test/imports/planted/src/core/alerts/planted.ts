// caught by: core-alerts-imports
import type { Thing } from '../leader/thing.ts';
export type Planted = Thing;
