/** Reads and changes the users of brokers with ACL 2.0, as the administrator of `SECOND_ACL`. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import type { AclUser } from '../../../src/core/broker-config/acl.ts';
import { readBrokerConfig } from '../../../src/governance/brokers/rocketmq/details/config.ts';
import { connectorOf } from '../../../src/governance/brokers/rocketmq/requests.ts';
import type { BrokerAccount } from '../../../src/rocketmq/client/broker-access.ts';
import type { Broker } from './broker.ts';
import { CLIENT_IDC, type RocketmqGround } from './ground.ts';
import { ADMIN } from './rows/secured.ts';

export const connectAs = (account: BrokerAccount) =>
  connectorOf(
    {
      accessOfCluster: () => ({ account, tls: null, settings: { account: 'the account', tls: '' } }),
      mayDial: () => true,
    },
    null,
  );

export function giveMqadminItsAccount(ground: RocketmqGround): void {
  const conf = join(ground.directory, `${ground.agents[CLIENT_IDC].host.name}-home/conf`);
  mkdirSync(conf, { recursive: true });
  writeFileSync(join(conf, 'tools.yml'), stringify(ADMIN));
}

/** Fails unless the command succeeds. No word of the line may contain a space. */
export async function mqadmin(ground: RocketmqGround, line: string): Promise<void> {
  const words = line.split(/ +/).map((word) => word.replaceAll("'", ''));
  const printed = await ground.agents[CLIENT_IDC].mqadmin(...words.slice(1));
  if (!printed.includes('success') || printed.includes('SubCommandException'))
    throw new Error(`${line}: ${printed}`);
}

export async function usersAt({ address }: Broker): Promise<ReadonlyMap<string, AclUser>> {
  const config = await connectAs(ADMIN)(address, readBrokerConfig);
  assert.ok(config.ok && config.value.acl.kind === 'read', JSON.stringify(config));
  return config.value.acl.users;
}
