/**
 * The entries of `LIMITS` that the console needs. They have a module of their own, so that the console's bundle does
 * not include all of `LIMITS`.
 */

export const GROUPS_OF_SMALL_TIER = 100;
export const LAG_OF_TROUBLE_MS = 2_000;

/**
 * A node ends the stream of a login proxy's user after this time, because only a new request makes the proxy check the
 * login again. The console renews its stream before that.
 */
export const PROXIED_STREAM_MS = 300_000;
