/** What a failure would cost. */
export const whatIfHandlers = {};
