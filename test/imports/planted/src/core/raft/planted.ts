// caught by: core-raft-imports
import type { Thing } from '../leader/thing.ts';
export type Planted = Thing;
