/** Asks a server whether any pollux node still probes it. That finds nodes which this machine cannot reach. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ControlTarget } from '../core/promotion/control.ts';
import type { DriverSettings } from './actions/context.ts';
import { visit } from './server-requests.ts';
import { addressesOfProbes, PROBE_IDLE_SECONDS, recentProbes } from './tier-mark.ts';

const READ_EVERY_MS = 500;
/** After this time every connection has either carried a new probe, or is too idle to count. */
const LONGEST_WATCH_MS = (PROBE_IDLE_SECONDS + 2) * 1_000;

type Probing =
  | { readonly kind: 'probed'; readonly from: string }
  | { readonly kind: 'refusing'; readonly why: string }
  | { readonly kind: 'unprobed' | 'silent' };

/**
 * A node that was lost a moment ago leaves a connection with a recent probe. So the list of clients is read until a new
 * probe arrives, or until no recent one is left.
 */
export async function watchForProbes(settings: DriverSettings, target: ControlTarget): Promise<Probing> {
  const startedMs = performance.now();
  for (;;) {
    const watchedMs = performance.now() - startedMs;
    const session = await visit(settings, target);
    const clients = session.ok
      ? await session.value.ask(['CLIENT', 'LIST']).finally(session.value.close)
      : session;
    if (!clients.ok) {
      // A server that has listed recent probes before must not count as lost.
      const isSilent =
        clients.reason === 'unreachable' && clients.code !== 'certificate' && watchedMs < READ_EVERY_MS;
      return isSilent ? { kind: 'silent' } : { kind: 'refusing', why: clients.detail };
    }
    const probes = recentProbes(String(clients.value));
    if (probes.length === 0) return { kind: 'unprobed' };
    const fresh = probes.filter(({ withinMs }) => withinMs < watchedMs || watchedMs > LONGEST_WATCH_MS);
    if (fresh.length > 0) return { kind: 'probed', from: addressesOfProbes(fresh) };
    await sleep(READ_EVERY_MS);
  }
}
