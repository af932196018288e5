/** The node's settings for probe messages. */
export type ProbeSettings = Record<never, never>;
