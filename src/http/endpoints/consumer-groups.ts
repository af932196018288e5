/** Consumer groups. */

export const consumerGroupHandlers = {};
