/** What a search of the brokers and a search of an archive print alike. */
import { BODIES_NOT_SEARCHED } from '../core/primitives/message-life.ts';

/** Up to this many messages are told in full. */
export const TOLD_IN_FULL = 3;

export const BODIES_HINT = `${BODIES_NOT_SEARCHED} Add --in-bodies to search them.`;

export const LIMIT_NOTE = 'The search has stopped at --limit; there may be more.';
