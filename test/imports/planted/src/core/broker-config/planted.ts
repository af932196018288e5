// caught by: core-broker-config-imports
import type { Thing } from '../promotion/thing.ts';
export type Planted = Thing;
