// caught by: core-what-if-imports
import type { Thing } from '../node/thing.ts';
export type Planted = Thing;
