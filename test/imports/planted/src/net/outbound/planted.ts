// caught by: net-outbound-imports
import type { Thing } from '../../redis/thing.ts';
export type Planted = Thing;
