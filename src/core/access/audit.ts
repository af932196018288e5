import { abridged } from '../primitives/bounded-text.ts';
import type { Role } from './roles.ts';

/**
 * The caller of an audited action. `who` is the name of a token, the user of a login proxy or a RocketMQ account. It is
 * null for a caller without a valid login.
 */
export type Actor = { readonly who: string | null; readonly role: Role | null; readonly address: string };

export type AuditedAction = {
  readonly operation: string;
  /** What the request acts on, by the names that it gives. This text never holds a secret, or a message's key or body. */
  readonly target?: string;
  /**
   * `denied` means that the caller lacks a login or the permission. `failed` means that the caller has both, but the
   * action was not carried out in full. `unknown` means that the change may still take effect.
   */
  readonly outcome: 'done' | 'failed' | 'unknown' | 'denied';
  readonly reason?: string;
};

export type AuditEntry = Actor & AuditedAction;

/**
 * The length limits of an audit line's target, which also apply to its reason and its caller's name. Each name is truncated separately, so that a long name cannot push
 * another name out of the line. A line has room for all ids of a request, unless it is a denial, which anybody can cause.
 */
const TARGET_CHARACTERS = { perName: 256, inAll: 32_768, ofDenial: 8_192 } as const;

/** Formats a name from a request for the audit log. A name that could be mistaken for several words is quoted. */
export function auditedName(name: string): string {
  const cut = name.slice(0, TARGET_CHARACTERS.perName);
  return /^[\w%|+.:@/*-]+$/.test(cut) ? cut : JSON.stringify(cut);
}

/**
 * Builds the path of an HTTP request for the audit log, from the route's pattern and the decoded parameters. The raw
 * URL is not logged, because a caller could pad or encode it.
 */
export const auditedPath = (pattern: string, parameters: unknown): string =>
  pattern.replaceAll(/:(\w+)/g, (_, key: string) =>
    auditedName(String(Reflect.get(Object(parameters), key))),
  );

/**
 * The rate limit of audit lines about denied requests. In each interval, at most `callers` callers get at most
 * `linesPerCaller` lines each. Further denials are only counted, and logged as a summary.
 */
const DENIALS = { intervalMs: 60_000, callers: 50, linesPerCaller: 10 } as const;
const OTHER_CALLERS: Actor = { who: null, role: null, address: 'others' };

type Ports = {
  write(line: AuditEntry & { readonly event: 'audit'; readonly count?: number }): void;
  after(delayMs: number, action: () => void): unknown;
};

/**
 * Returns the function that writes an entry to the audit log. Only denials are rate-limited, so a flood of denied
 * requests can neither fill the disk nor suppress the line about a change.
 */
export function auditLogOf({ write, after }: Ports): (entry: AuditEntry) => void {
  const denied = new Map<string, { readonly actor: Actor; linesLeft: number }>();
  const summarise = (): void => {
    for (const { actor, linesLeft } of denied.values())
      if (linesLeft < 0)
        write({ event: 'audit', ...actor, operation: 'summary', outcome: 'denied', count: -linesLeft });
    denied.clear();
  };
  const hasLineLeft = ({ who, role, address }: Actor): boolean => {
    if (denied.size === 0) after(DENIALS.intervalMs, summarise);
    const own = `${address} ${who}`;
    const key = denied.has(own) || denied.size < DENIALS.callers ? own : '';
    const first =
      key === own
        ? { actor: { who, role, address }, linesLeft: DENIALS.linesPerCaller }
        : { actor: OTHER_CALLERS, linesLeft: 0 };
    const tally = denied.get(key) ?? first;
    denied.set(key, { ...tally, linesLeft: tally.linesLeft - 1 });
    return tally.linesLeft > 0;
  };
  return (entry) => {
    if (entry.outcome === 'denied' && !hasLineLeft(entry)) return;
    const characters = entry.outcome === 'denied' ? TARGET_CHARACTERS.ofDenial : TARGET_CHARACTERS.inAll;
    write({
      event: 'audit',
      ...entry,
      ...(entry.target && { target: entry.target.slice(0, characters) }),
      ...(entry.reason && { reason: abridged(entry.reason, characters) }),
      who: entry.who && abridged(entry.who, TARGET_CHARACTERS.perName),
    });
  };
}
