// caught by: core-promotion-imports
import type { Logger } from 'pino';
export type Planted = Logger;
