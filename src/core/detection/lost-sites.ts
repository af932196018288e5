/**
 * The sites that this node has lost as a whole. Hundreds of servers then fail for one reason, and dialling each of them
 * again and again would take the thread from their failovers. For a server at a lost site, this node:
 *
 *  - confirms its death from its last periodic probe, without a new one (`failover/redis/detection/confirmation.ts`);
 *  - sends it no action itself (`leader/context.ts`);
 *  - does not check its host, and redials it at a low rate (`src/redis/server-watcher.ts`).
 *
 * Each master must still have missed a probe of its own, and its slaves must still have stopped receiving.
 */
import type { SiteName } from '../primitives/identifiers.ts';
import { type Observation, replicaKey } from './evidence.ts';

/** A site is lost if the hosts of this many servers are gone, and none of its servers has answered since the first. */
const GONE_SERVERS = 8;
/** Its nodes must also have been silent for this long. Followers send each other a message twice a second. */
export const SITE_NODES_SILENT_MS = 600;

export class LostSites {
  /** For each site, the servers that were found gone since its last sign of life. At most `GONE_SERVERS` each. */
  readonly #gone = new Map<SiteName, Set<string>>();
  #lost: readonly SiteName[] = [];

  has(site: SiteName): boolean {
    return this.#lost.includes(site) && this.#gone.get(site)?.size === GONE_SERVERS;
  }

  /** Records one of this node's own probe results. A refused or reset connection is a sign of life of the site too. */
  note(site: SiteName, { ref, outcome }: Observation): void {
    if (outcome.kind !== 'silent' || outcome.host === 'there') this.#gone.delete(site);
    else if (outcome.host === 'gone') {
      const gone = this.#gone.get(site) ?? new Set();
      if (gone.size < GONE_SERVERS) this.#gone.set(site, gone.add(replicaKey(ref)));
    }
  }

  /** Decides which sites are lost now. Returns them if they differ from the last call, and null otherwise. */
  update(areNodesSilent: (site: SiteName) => boolean): readonly SiteName[] | null {
    if (this.#gone.size === 0 && this.#lost.length === 0) return null;
    const lost = [...this.#gone].flatMap(([site, { size }]) =>
      size === GONE_SERVERS && areNodesSilent(site) ? site : [],
    );
    if (lost.join() === this.#lost.join()) return null;
    this.#lost = lost;
    return lost;
  }
}
