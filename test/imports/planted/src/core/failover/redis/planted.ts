// caught by: core-failover-redis-imports
import type { Thing } from '../rocketmq/thing.ts';
export type Planted = Thing;
