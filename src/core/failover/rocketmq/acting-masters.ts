/**
 * Notifies brokers with `enableSlaveActingMaster` which broker of their set has the smallest id
 * (NOTIFY_MIN_BROKER_ID_CHANGE, 905). That broker takes over delayed messages, transaction checks and POP retries while
 * the master is down.
 *
 * The leader sends the notice once, after the change is committed. Brokers also poll every
 * `syncBrokerMemberGroupPeriod`, which repairs a lost or late notice. Sets in controller mode are left to
 * `tell-roles.ts`, because a late notice could disconnect a slave from a newly elected master.
 */

import type { GroupName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { Command } from '../../state/command.ts';
import type { SetContext } from './set-context.ts';

/**
 * The timeout of the notice. It is long, because a slave asks its master for the replication address before it answers.
 */
const NOTICE_TIMEOUT_MS = 3_000;

export class ActingMasters {
  readonly #sets: SetContext;
  /**
   * The smallest broker id of each registered set with `enableSlaveActingMaster`. Every node tracks this, because any
   * node may become the leader.
   */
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
    // Skip the broker that has just registered: it already knows its role.
    const told = [...set.addresses.values()].filter((address) => hasLeft || address !== command.address);
    if (told.length > 0)
      context.log('info', 'registration.actingMaster', { set: name, brokerId: minBrokerId });
    for (const address of told)
      asks.ask({ address, ask, timeoutMs: NOTICE_TIMEOUT_MS }, null, now, () => undefined);
  }
}
