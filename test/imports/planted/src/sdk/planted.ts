// caught by: sdk-imports
import type { Thing } from '../core/leader/thing.ts';
export type Planted = Thing;
