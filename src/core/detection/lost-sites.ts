/**
 * Tracks the sites that this node cannot reach at all. Hundreds of servers then fail for one reason, and dialling each of
 * them again and again would delay their failovers. For a server at a lost site, this node:
 *
 *  - confirms its death from its last periodic probe, without a new one (`failover/redis/detection/confirmation.ts`);
 *  - sends it no action itself (`leader/context.ts`);
 *  - does not check its host, and redials it at a low rate (`src/redis/server-watcher.ts`).
 *
 * Each master must still have missed a probe of its own, and its slaves must still have stopped receiving.
 */
import type { SiteName } from '../primitives/identifiers.ts';
import { type Observation, replicaKey } from './evidence.ts';

/**
 * A site counts as lost once the hosts of this many of its servers were found unreachable, provided that none of its
 * servers has answered in the meantime.
 */
const GONE_SERVERS = 8;
/**
 * A site counts as lost only if its nodes have also been silent for this long. Followers send each other a message
 * twice a second.
 */
export const SITE_NODES_SILENT_MS = 600;

export class LostSites {
  /**
   * For each site, up to `GONE_SERVERS` servers whose hosts were found unreachable since the site's last sign of life.
   */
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
