// caught by: core-streams-imports
import type { Thing } from '../promotion/thing.ts';
export type Planted = Thing;
