/** Limits the length of the texts that clients, hosts and brokers choose, and that a node keeps. */
import { nameHash } from './name-hash.ts';

/**
 * Returns a copy that shares no memory with its source. In V8 a substring keeps the whole string alive, so a short name
 * that was cut out of a large answer would otherwise retain that answer.
 */
export const detached = (text: string): string => String(JSON.parse(JSON.stringify(text)));

/** Leaves out the middle of a text that is too long, because an alert's message ends with the command that helps. */
export function abridged(text: string, length: number): string {
  if (text.length <= length) return text;
  const half = Math.floor((length - 1) / 2);
  // A cut must not leave half of a surrogate pair.
  return detached(`${text.slice(0, half)}…${text.slice(-half)}`.replace(/\p{Surrogate}/gu, ''));
}

/**
 * Like {@link abridged}, for a name that serves as a key or a label. A name that is too long ends with a hash of the
 * whole name, so that two names which differ only in the middle stay different.
 */
export function abridgedName(name: string, length: number): string {
  if (name.length <= length) return name;
  const suffix = `~${nameHash(name).toString(16).padStart(8, '0')}`;
  return abridged(name, length - suffix.length) + suffix;
}
