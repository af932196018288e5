/** Dates and times of day in a time zone. Every moment is an argument: nothing here reads a clock. */

export const WEEKDAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'] as const;
