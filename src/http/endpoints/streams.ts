/** What Streams hold: backlogs and dead letters. */

export const streamHandlers = {};
