// caught by: core-rotations-imports
import type { Thing } from '../raft/thing.ts';
export type Planted = Thing;
