/** Samples of the consumer group `billing`, which reads `orders` on broker-a in idc-a and on broker-b in idc-b. */

import type { GroupName, SiteName } from '../../../src/core/primitives/identifiers.ts';
import type {
  Aged,
  SampledGroup,
  SampledMember,
  SampledQueue,
  SetSample,
} from '../../../src/governance/topics/samples.ts';
import { BROKER_A, BROKER_B, CLUSTER, IDC_A, IDC_B } from '../../core/state/broker-set-fixture.ts';

/** It holds the one queue of each of these sets. */
export const member = (
  clientId: string,
  idc: SiteName,
  sets: readonly GroupName[],
  expression = '*',
): SampledMember => ({
  clientId,
  idc,
  version: 'Java 5.3.1',
  report: {
    subscriptions: [{ topic: 'orders', expression }],
    held: sets.map((group) => ({ topic: 'orders', group, queues: [0] })),
    cachedMessages: 0,
  },
});

export type Scene = Partial<SampledGroup> & {
  readonly queueOn?: (set: GroupName) => Partial<SampledQueue>;
  readonly ageMs?: number;
};

/** Unless the scene says otherwise, each set has five unread messages. */
export function samplesOf({ queueOn, ageMs = 0, ...group }: Scene): Aged<SetSample>[] {
  return [BROKER_A, BROKER_B].map((set) => {
    const queue = {
      queue: 0,
      end: 5,
      committed: 0,
      behind: 5,
      inFlight: 0,
      oldestAgeMs: 900,
      ...queueOn?.(set),
    };
    const billing = {
      name: 'billing',
      mayConsume: true,
      isBroadcasting: false,
      subscribed: ['orders'],
      deadLetters: 0,
      isPulling: false,
      stableMs: 0,
      members: [],
      topics: [{ topic: 'orders', queues: [queue], withoutOffset: 0 }],
      ...group,
    };
    const place = { kind: 'rocketmq', cluster: CLUSTER, set, idc: set === BROKER_A ? IDC_A : IDC_B } as const;
    const topics = [{ topic: 'orders', messages: queue.end }];
    return {
      ageMs,
      value: {
        ...place,
        topics,
        producers: [],
        master: '',
        traffic: [],
        runtime: { ageMs: 0, usage: null, hasTimerWheel: false, timerLagMs: 0 },
        groups: [billing],
      },
    };
  });
}
