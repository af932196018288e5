/**
 * What a broker itself says about its replication. The test asks the broker directly, so it gets an answer even while
 * the broker is cut off from the nodes.
 */
import { z } from 'zod';
import { type AdminRequestCode, REQUEST } from '../../../src/rocketmq/wire/codes.ts';
import { type Broker, connectToBroker } from './broker.ts';

/** The nodes send this request on another kind of connection, but a broker answers it on any. */
const HA_STATUS = REQUEST.getBrokerHaStatus as AdminRequestCode;

const replicationSchema = z.object({
  master: z.boolean(),
  masterCommitLogMaxOffset: z.number(),
  /** One entry for each slave that is connected. */
  haConnectionInfo: z.array(z.unknown()),
});

export async function replicationOf({ address }: Broker): Promise<z.infer<typeof replicationSchema>> {
  const answer = await connectToBroker(address, (broker) => broker.ask({ code: HA_STATUS }));
  if (!answer.ok) throw new Error(answer.refusal.message);
  return replicationSchema.parse(JSON.parse(answer.value.toString()));
}
