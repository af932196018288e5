// caught by: core-failover-rocketmq-imports
import type { Thing } from '../redis/thing.ts';
export type Planted = Thing;
