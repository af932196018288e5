/**
 * RocketMQ releases with bugs that look like a controller's fault. An alert names the bug for as long as such a broker
 * is registered. Apart from that, these brokers are served, elected and moved like all others.
 */

import { isNamed } from '../../alerts/board.ts';
import { aboutBrokerSet } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import { type GroupKey, groupKey } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { Registration } from '../../state/rocketmq/broker-set-state.ts';

const LOSES_TOPICS =
  'Its slaves stop copying topics once one has attributes, such as message.type. After a failover the new master lacks ' +
  'them, under any controller. Upgrade to 5.3.4 or newer. Until then create those topics again after each failover.';

/** The known bugs of RocketMQ releases, by the version number in a broker's registration. */
const FAULTS: ReadonlyMap<number, { readonly release: string; readonly fault: string }> = new Map([
  [
    437,
    {
      release: '5.1.2',
      fault:
        'That release does not start with enableControllerMode=true, under any controller. ' +
        'Upgrade to 5.1.3 or newer before you turn failover on.',
    },
  ],
  [477, { release: '5.3.2', fault: LOSES_TOPICS }],
  [479, { release: '5.3.3', fault: LOSES_TOPICS }],
]);

/** One line for each faulty release among the brokers of one set. */
function faultMessage(registrations: readonly Registration[]): string {
  return [...FAULTS]
    .flatMap(([version, { release, fault }]) => {
      const [first, ...others] = registrations.filter((registration) => registration.version === version);
      if (first === undefined) return [];
      const more = others.length === 0 ? '' : ` and ${others.length} more`;
      return `Broker set ${first.name} runs RocketMQ ${release} (${first.address}${more}). ${fault}`;
    })
    .join(' ');
}

export class KnownFaults {
  readonly #context: Context;
  #lookedAtIndex: number | null = null;

  constructor(context: Context) {
    this.#context = context;
  }

  look(now: Instant): void {
    const { registrations, appliedIndex } = this.#context.state();
    if (appliedIndex === this.#lookedAtIndex) return;
    this.#lookedAtIndex = appliedIndex;
    const faulty = new Map<GroupKey, Registration[]>();
    for (const registration of registrations.values()) {
      if (!FAULTS.has(registration.version)) continue;
      const key = groupKey(registration.cluster, registration.name);
      faulty.set(key, [...(faulty.get(key) ?? []), registration]);
    }
    const findings = [...faulty].map(
      ([key, found]) =>
        ({ name: 'knownFault', subject: aboutBrokerSet(key), message: faultMessage(found) }) as const,
    );
    this.#context.alerts.setAll((alert) => isNamed(alert, 'knownFault'), findings, now);
  }

  /** Called when the term ends, so that this node checks the inherited alerts again when it next leads. */
  clear(): void {
    this.#lookedAtIndex = null;
  }
}
