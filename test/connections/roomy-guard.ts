/** The guard of a listener whose test is not about limits. */
import { ConnectionBudget, type ListenerGuard } from '../../src/connections/budget.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';

export const roomyGuard = (): ListenerGuard => ({
  budget: new ConnectionBudget({
    mostConnections: () => LIMITS.rocketmqConnections,
    mostBytes: LIMITS.rocketmqIncomingBytes,
    onCut: () => undefined,
  }),
  onRefusedLogin: () => undefined,
});
