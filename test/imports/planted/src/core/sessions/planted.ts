// caught by: core-sessions-imports
import type { Thing } from '../promotion/thing.ts';
export type Planted = Thing;
