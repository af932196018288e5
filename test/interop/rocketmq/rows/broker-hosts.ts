/** Which hosts a tier from `pollux init --rocketmq` and its masters admit as brokers. The brokers have no account. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { splitAddress } from '../../../../src/core/primitives/address.ts';
import { RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { BrokerCaller } from '../../../support/broker-caller.ts';
import { eventually } from '../../../support/eventually.ts';
import { remotingClient } from '../../../support/remoting-client.ts';
import type { Host } from '../../../support/sites.ts';
import { BROKER_PORT, type Broker } from '../broker.ts';
import { CLUSTER, type RocketmqGround } from '../ground.ts';
import type { Findings, Row } from '../row.ts';
import { newTierGround } from './new-tier.ts';

const SET = 'set-a';

async function run([program = '', ...parameters]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, parameters)).stdout;
}

/**
 * Sends a slave's handshake, and after its answer the offset 0. It prints how far it came: `refused`, `handshake` or `log`.
 * A master that admits it sends the log or a heartbeat within seconds.
 */
const AS_SLAVE = `
  const [host, port, id] = process.argv.slice(1);
  const handshake = Buffer.alloc(16);
  handshake.writeInt32BE(1);
  handshake.writeBigInt64BE(BigInt(id), 8);
  const offset = Buffer.alloc(12);
  offset.writeInt32BE(2);
  let reached = 'refused';
  const socket = net.connect(Number(port), host, () => socket.write(handshake));
  socket.on('error', () => {}).on('close', () => console.log(reached)).on('data', (bytes) => {
    if (reached === 'refused') socket.write(offset);
    reached = bytes.readInt32BE() === 2 ? 'log' : 'handshake';
    if (reached === 'log') socket.destroy();
  });`;

async function replicate(from: Host, master: Broker, slaveId: number): Promise<string> {
  const target = [master.host.address, `${BROKER_PORT + 1}`, `${slaveId}`];
  return (await run(from.command([process.execPath, '-e', AS_SLAVE, ...target]))).trim();
}

async function rolesOf(ground: RocketmqGround) {
  const master = await ground.master(SET);
  const slave = ground.brokers.find((broker) => broker !== master) ?? master;
  const { ids, masterEpoch } = await ground.state(SET);
  const idOf = ({ address }: Broker): number => ids.get(address) ?? 0;
  return { master, slave, masterId: idOf(master), slaveId: idOf(slave), masterEpoch };
}

const alertsOf = async ({ tier }: RocketmqGround): Promise<string> =>
  JSON.stringify((await tier.operator?.('GET', '/v1/alerts'))?.body);

/** The other hosts are inside `brokerRanges`, as an application's host often is. */
async function otherHosts(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { master, slave, masterId, slaveId, masterEpoch } = await rolesOf(ground);
  const before = await ground.state(SET);
  for (const { name, controller } of ground.tier.nodes) {
    const { host, port } = splitAddress(controller);
    const client = await remotingClient({ host, port: Number(port), tls: { rejectUnauthorized: false } });
    const caller = new BrokerCaller(client, { cluster: CLUSTER, name: SET, address: master.address });
    const { syncStateSetEpoch } = JSON.parse((await caller.replicaInfo()).body.toString());
    const answers = {
      'a registration at the controller': await caller.registerToController(masterId),
      'a change of the sync state set': await caller.alterSyncStateSet(
        { masterBrokerId: masterId, masterEpoch },
        { syncStateSet: [masterId], syncStateSetEpoch },
      ),
      'an unregistration': await caller.unregister(),
    };
    client.close();
    for (const [what, { code, remark }] of Object.entries(answers))
      findings.expect(code === RESPONSE.noPermission, `${name} answered ${what} with ${code}: ${remark}`);
  }
  const other = await ground.sites.host('idc-b', 'other');
  for (const [from, id, expected] of [
    [other, slaveId, 'refused'],
    [slave.host, masterId, 'handshake'],
  ] as const) {
    const reached = await replicate(from, master, id);
    findings.expect(reached === expected, `${from.name} as broker ${id} came as far as: ${reached}`);
  }
  if (findings.wrong.length > 0) return;
  for (const host of [ground.sites.callerAddress, other.address, slave.host.address])
    await eventually(`an alert names ${host}`, async () =>
      (await alertsOf(ground)).includes(`${host} was refused`),
    );
  const { inSync } = await ground.state(SET);
  findings.expect(`${inSync}` === `${before.inSync}`, `the sync state set is ${inSync}`);
  findings.expect((await replicate(slave.host, master, slaveId)) === 'log', "a slave's own host gets no log");
}

/** The nodes see the slave at one translated address, and its master sees it at another. */
async function behindNat(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { sites } = ground;
  const { master, slave } = await rolesOf(ground);
  const gateways = [sites.freeAddress(), sites.freeAddress()];
  await slave.kill();
  const rules = [
    `ip saddr ${slave.host.address} ip daddr ${master.host.address} snat to ${gateways[0]}`,
    `ip saddr ${slave.host.address} snat to ${gateways[1]}`,
  ];
  const table = `table ip gateway { chain out { type nat hook postrouting priority 100;\n${rules.join('\n')}\n}\n}`;
  await run(sites.inRouter(['nft', table]));
  await slave.start();
  await ground.whole();
  await master.kill();
  await eventually('the slave is the master', async () => (await ground.master(SET)) === slave);
  await master.start();
  await ground.whole();
  const logs = (ground.tier.pollux?.nodes ?? []).map(({ logFile }) => readFileSync(logFile, 'utf8')).join('');
  for (const gateway of gateways)
    findings.expect(!logs.includes(`${gateway} was refused`), `${gateway} was refused`);
}

export const BROKER_HOST_ROWS: readonly Row[] = [
  {
    name: 'hosts-of-others',
    what: 'another host changes no sync state set, unregisters no broker, copies no log, and is named in an alert',
    at: 'pollux',
    ground: newTierGround,
    run: otherHosts,
  },
  {
    name: 'hosts-behind-nat',
    what: 'a broker behind NAT joins its sync state set, and as the master lets its slave join',
    at: 'pollux',
    ground: newTierGround,
    run: behindNat,
  },
];
