/**
 * What a broker itself says about its replication. The test asks the broker directly, so it gets an answer even while
 * the broker is cut off from the nodes.
 */
import { z } from 'zod';
import { type AdminRequestCode, REQUEST } from '../../../src/rocketmq/wire/codes.ts';
import { eventually } from '../../support/eventually.ts';
import { type Broker, connectToBroker, REPLICATION_PORT } from './broker.ts';
import type { RocketmqGround } from './ground.ts';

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

/**
 * Heals every cut, and the old master's replication last. If that broker saw its slaves' connections close before it heard of
 * its successor, it would acknowledge the sends that wait for them. The row `replaced-master-loses` shows that fault of
 * RocketMQ, and other rows must not meet it by chance.
 */
export async function healReplicationLast(
  { sites, brokers }: RocketmqGround,
  oldMaster: Broker,
): Promise<void> {
  const others = brokers.filter((broker) => broker !== oldMaster).map(({ name }) => name);
  const replication = await sites.cut(oldMaster.name, others, { port: REPLICATION_PORT });
  await sites.heal({ except: replication });
  await eventually(
    `${oldMaster.name} has stepped down`,
    async () => !(await replicationOf(oldMaster)).master,
  );
  await replication.heal();
}
