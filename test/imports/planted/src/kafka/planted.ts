// caught by: kafka-imports
import type { Thing } from '../redis/thing.ts';
export type Planted = Thing;
