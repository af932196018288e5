// caught by: net-inbound-imports
import type { Thing } from '../../redis/thing.ts';
export type Planted = Thing;
