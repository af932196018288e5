/** Rotations, their schedules and their reports. */
export const rotationHandlers = {};
