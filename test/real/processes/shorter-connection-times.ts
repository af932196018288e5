/** Imported into a node's process before anything else, so that a test need not wait a minute for a time limit. */
import { CONNECTION_LIMITS } from '../../../src/net/inbound/limits.ts';

Object.assign(CONNECTION_LIMITS, { requestMs: 3_000, readerMs: 3_000 });
