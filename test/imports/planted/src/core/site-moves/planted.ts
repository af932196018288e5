// caught by: core-site-moves-imports
import type { Thing } from '../raft/thing.ts';
export type Planted = Thing;
