/**
 * Outcomes of steps against a server. Failures are values, because servers that are gone, busy or of another kind are
 * ordinary here.
 */

import type { ConnectionObstacle, ServerReport } from '../core/detection/evidence.ts';
import type { ControlOutcome } from '../core/promotion/control.ts';

/** How a connection attempt or a command failed. */
export type CallFailure = {
  readonly ok: false;
  readonly kind: 'connectionRefused' | 'silent' | 'disconnected' | 'answeredError';
  readonly detail: string;
  /** Set with `silent` if an obstacle, such as DNS or a certificate, kept the command from being sent. */
  readonly obstacle?: ConnectionObstacle;
};

export type RedisAnswer<Value> = { readonly ok: true; readonly value: Value } | CallFailure;

/** Why an action ended early. `code` is stable, and the outcome's detail starts with it. */
export type Stop = {
  readonly ok: false;
  readonly reason: 'unreachable' | 'mismatch' | 'refused' | 'superseded';
  readonly code: StopCode;
  readonly detail: string;
};

export type StopCode =
  | 'unreachable'
  | 'badAddress'
  | 'certificate'
  | 'answeredError'
  | 'wrongPassword'
  | 'missingPermission'
  | 'notPrepared'
  | 'otherSecret'
  | 'otherTier'
  | 'severalServers'
  | 'reservedUserNames'
  | 'notADataServer'
  | 'noConfigFile'
  | 'notWritable'
  | 'notWritten'
  | 'versionTooOld'
  | 'commandMissing'
  | 'superseded'
  | 'otherIncarnation'
  | 'notFenced'
  | 'isMaster'
  | 'behind'
  | 'backlogTooShort'
  | 'loading'
  | 'overloaded'
  | 'notVerified';

export type ActionStep<Value> = { readonly ok: true; readonly value: Value } | Stop;

export const taken = <Value>(value: Value): { readonly ok: true; readonly value: Value } => ({
  ok: true,
  value,
});

export const stop = (reason: Stop['reason'], code: StopCode, detail: string): Stop => ({
  ok: false,
  reason,
  code,
  detail,
});

export const RENAME_ADVICE = 'Remove rename-command from its configuration and restart it';

export const isAuthenticationError = (detail: string): boolean =>
  /WRONGPASS|NOAUTH|invalid password/.test(detail);

/**
 * What a failed call means for an action. An error answer is a refusal; after any other failure the effect is
 * unknown.
 */
export function stopFrom(failure: CallFailure): Stop {
  if (failure.kind !== 'answeredError') {
    const cause = failure.obstacle?.cause;
    if (cause === 'certificate') return stop('unreachable', cause, failure.detail);
    const code =
      cause === 'nameNotResolved' || failure.detail.includes('badAddress') ? 'badAddress' : 'unreachable';
    return stop('unreachable', code, failure.detail);
  }
  if (isAuthenticationError(failure.detail)) return stop('refused', 'wrongPassword', failure.detail);
  if (failure.detail.includes('NOPERM')) return stop('refused', 'missingPermission', failure.detail);
  if (failure.detail.includes('ERR unknown command'))
    return stop('refused', 'commandMissing', `${failure.detail}. ${RENAME_ADVICE}`);
  if (failure.detail.includes('LOADING')) return stop('refused', 'loading', failure.detail);
  return stop('refused', 'answeredError', failure.detail);
}

export const failed = (stopped: Stop): ControlOutcome => ({
  kind: 'failed',
  reason: stopped.reason,
  detail: `${stopped.code}: ${stopped.detail}`,
});

export const done = (report: ServerReport | null): ControlOutcome => ({ kind: 'done', report });
