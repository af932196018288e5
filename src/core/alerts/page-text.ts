/**
 * The text of a critical alert for a pager, which shows no other field. It says what is concerned and what clients cannot
 * do. The alert's own message follows, with the cause and the next step.
 */
import type { Alert } from './board.ts';
import { entryOf } from './catalogue.ts';

/** Null for alerts that are not critical, and for `idcLost`, whose message begins with the groups that have stopped. */
export function impactOf(name: string): string | null {
  const entry = entryOf(name);
  return entry?.impact ?? (entry?.stopsWrites ? 'Clients cannot write' : null);
}

/** The openings of messages that name their group and their impact themselves, often more exactly than the catalogue. */
const SAYS_IMPACT = /^(Clients |New clients |(Group|Broker set) \S+ takes no writes)/;

export function pageText(
  { name, message }: Pick<Alert, 'name' | 'message'>,
  about: string | undefined,
): string {
  const impact = impactOf(name);
  if (impact === null || SAYS_IMPACT.test(message)) return message;
  return about === undefined ? `${impact}. ${message}` : `${about}: ${impact}. ${message}`;
}
