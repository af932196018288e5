/** What a listener may ask the worker about what exists on the brokers. */
export type InventoryViews = Record<never, never>;
