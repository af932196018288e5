/** The guard of a listener whose test is not about limits. */

import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { ConnectionBudget, type ListenerGuard } from '../../../src/net/inbound/budget.ts';
import { type RateSettings, RequestRates } from '../../../src/net/inbound/rates.ts';

export const roomyGuard = (rates: Partial<RateSettings> = {}): ListenerGuard => ({
  budget: new ConnectionBudget({
    mostConnections: () => LIMITS.rocketmqConnections,
    mostBytes: LIMITS.rocketmqIncomingBytes,
    onCut: () => undefined,
  }),
  rates: new RequestRates({
    perAddress: Number.POSITIVE_INFINITY,
    perToken: Number.POSITIVE_INFINITY,
    isUnlimited: () => false,
    onExceeded: () => undefined,
    nowMs: () => performance.now(),
    ...rates,
  }),
  audit: () => undefined,
  onRefusedLogin: () => undefined,
});
