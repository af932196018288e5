/** The alert bounds in force for a service. */
import type { ServiceClass } from '../../primitives/applications.ts';
import type { Application } from './application.ts';

/** Null means that the alert is off. */
export type ServiceBoundsInForce = {
  readonly breakerOpenMs: number | null;
  readonly callsBlockedMs: number | null;
  readonly blockedShare: number;
  readonly hostsUnreadableMs: number | null;
};

const MINUTE_MS = 60_000;
const BLOCKED_SHARE = 0.1;

/** How long each condition may last. Even the time of S1 outlasts a host's restart, and a few openings of a breaker. */
const CLASS_TIMES: Readonly<Record<ServiceClass, number | null>> = {
  S1: MINUTE_MS,
  S2: 5 * MINUTE_MS,
  S3: 60 * MINUTE_MS,
  S4: null,
};

export function serviceBoundsOf(application: Pick<Application, 'class' | 'service'>): ServiceBoundsInForce {
  const ofClass = CLASS_TIMES[application.class];
  const {
    breakerOpenMs = ofClass,
    callsBlockedMs = ofClass,
    blockedShare = BLOCKED_SHARE,
    hostsUnreadableMs = ofClass,
  } = application.service?.bounds ?? {};
  return { breakerOpenMs, callsBlockedMs, blockedShare, hostsUnreadableMs };
}
