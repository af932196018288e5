/**
 * A client proves that a session is its own by a secret that no list shows. The session's id is derived from the
 * secret's SHA-256, so every node can check the proof without any state, also right after an election.
 * The secret travels in a header.
 */

export const SESSION_SECRET_HEADER = 'pollux-session-secret';

/** `sha256` is the hash of the secret, in hexadecimal digits. */
export const provenSessionId = (sha256: string): string => `k${sha256.slice(0, 23)}`;

/** Whether the id is derived from a secret. SDKs before 0.2.0 make ids of hexadecimal digits only. */
export const isProvenSessionId = (id: string): boolean => /^k[0-9a-f]{23}$/.test(id);
