import type { Context } from '../../../leader/context.ts';
import type { Instant } from '../../../primitives/instant.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';

/** The replica to act on, as the state describes it at `now`. Callbacks get the current time from `newest`. */
export type ReplicaContext = {
  readonly context: Context;
  readonly group: BrokerGroup;
  readonly replica: Replica;
  readonly now: Instant;
  readonly newest: () => Instant;
};
