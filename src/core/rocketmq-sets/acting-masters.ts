/**
 * Tells brokers with `enableSlaveActingMaster` which of their set has the smallest id (905). That one takes over delayed
 * messages, transaction checks and the retries of POP consumers while the master is away.
 *
 * The leader says it once, after the change is committed. Brokers also ask every `syncBrokerMemberGroupPeriod`, which repairs a
 * notice that was lost or late. Sets in controller mode are left to `tell-roles.ts`: a late notice could part a slave from
 * the master that was just elected.
 */

import type { GroupName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { Command } from '../state/command.ts';
import type { SetContext } from './set-context.ts';

/** A slave asks its master for the replication address before it answers. */
const NOTICE_TIMEOUT_MS = 3_000;

export class ActingMasters {
  readonly #sets: SetContext;
  /** Of each registered set whose slaves act as masters. Every node keeps it, because any may lead next. */
  readonly #smallestIds = new Map<GroupName, number>();

  constructor(sets: SetContext) {
    this.#sets = sets;
  }

  applied(command: Command, now: Instant): void {
    if (command.type !== 'registration.set' && command.type !== 'registration.remove') return;
    const { context, asks } = this.#sets;
    const { name } = command;
    const set = context.state().namedSets.get(name);
    if (set?.enableActingMaster !== true || this.#sets.setOf(name) !== null) {
      this.#smallestIds.delete(name);
      return;
    }
    const [smallest] = [...set.addresses].filter(([id]) => id >= 0).sort(([one], [other]) => one - other);
    if (smallest === undefined || smallest[0] === this.#smallestIds.get(name)) return;
    const [minBrokerId, minBrokerAddress] = smallest;
    this.#smallestIds.set(name, minBrokerId);
    if (!context.leads(now)) return;
    const hasLeft = command.type === 'registration.remove';
    const ask = {
      kind: 'changeActingMaster',
      brokerName: name,
      minBrokerId,
      minBrokerAddress,
      offlineAddress: hasLeft ? command.address : null,
      haAddress: context.state().registrations.get(minBrokerAddress)?.haAddress || null,
    } as const;
    // A broker that has just registered knows its own place.
    const told = [...set.addresses.values()].filter((address) => hasLeft || address !== command.address);
    if (told.length > 0)
      context.log('info', 'registration.actingMaster', { set: name, brokerId: minBrokerId });
    for (const address of told)
      asks.ask({ address, ask, timeoutMs: NOTICE_TIMEOUT_MS }, null, now, () => undefined);
  }
}
