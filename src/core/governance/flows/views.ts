/** What a listener may ask the worker about backlogs and rates. */
export type FlowViews = Record<never, never>;
