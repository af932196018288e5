// caught by: governance-brokers-imports
import type { Thing } from '../../http/thing.ts';
export type Planted = Thing;
