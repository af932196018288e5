/** What a broker says about its own role. */

import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import { brokerRoleSchema } from '../../../rocketmq/wire/messages/admin.ts';

/** Null if the broker does not say. One with a fixed role refuses the question, and never changes its role. */
export async function roleOf(broker: AdminConnection): Promise<'master' | 'slave' | null> {
  const role = await broker.read(brokerRoleSchema, { code: ADMIN_REQUEST.getBrokerEpochCache });
  if (!role.ok) return null;
  return role.value.brokerId === 0 ? 'master' : 'slave';
}
