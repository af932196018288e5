// caught by: earlier-releases-are-confined
import type { Thing } from '../core/state/earlier/thing.ts';
export type Planted = Thing;
