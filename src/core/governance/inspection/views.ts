/** What a listener may ask the worker about probes and the health of brokers. */
export type InspectionViews = Record<never, never>;
