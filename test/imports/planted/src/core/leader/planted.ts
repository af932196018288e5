// caught by: core-leader-imports
import type { Thing } from '../failover/redis/thing.ts';
export type Planted = Thing;
