/** The entries of the catalogue that tell an application's owner about its service. */
import { SAMPLING_MS } from './recheck-times.ts';

const ofService = {
  severity: 'warning',
  subjects: ['application'],
  page: 'guides/services.md#alerts',
  recheckMs: SAMPLING_MS,
} as const;

export const SERVICE_ALERTS = {
  breakerOpen: {
    ...ofService,
    meaning: 'A circuit breaker of a service stays open, or keeps opening',
    remedy:
      "Find out why the calls of the resource fail or are slow. The breaker closes by itself once a trial call succeeds. `pollux service show` counts each host's calls.",
  },
  callsBlocked: {
    ...ofService,
    meaning: 'Calls of a service keep being blocked',
    remedy:
      "Add hosts, raise the resource's flow rule, or slow its callers down. If the service is meant to shed this load, raise `blockedShare` under `service.bounds` in its file.",
  },
  hostsUnreadable: {
    ...ofService,
    meaning:
      'The leader cannot read hosts of a service, so it neither watches their calls nor changes their rules',
    remedy:
      'Check that the hosts run, and that every node can reach their command ports. The tier forgets a host that has ended after ten minutes.',
  },
} as const;

export type ServiceAlertName = keyof typeof SERVICE_ALERTS;
