// caught by: core-applications-imports
import type { Thing } from '../promotion/thing.ts';
export type Planted = Thing;
