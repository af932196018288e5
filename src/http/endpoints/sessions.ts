/** Sessions of producers and consumers. */

export const sessionHandlers = {};
