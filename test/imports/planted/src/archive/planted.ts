// caught by: archive-imports
import type { Thing } from '../platform/thing.ts';
export type Planted = Thing;
