/** Consumers with `NearAllocation` get what was sent while they were down, whichever their message model. */
import { eventually } from '../../../support/eventually.ts';
import { Agent } from '../agent.ts';
import { CLIENT_IDC, CLUSTER, type GroundPlan, type RocketmqGround } from '../ground.ts';
import { VERSIONS } from '../jars.ts';
import type { Findings, Row } from '../row.ts';

const RELEASES = [VERSIONS.newest, VERSIONS.naming] as const;

const oneBrokerGround = (): GroundPlan => ({
  sets: [{ name: 'set-a', version: 'newest', idcs: [CLIENT_IDC], fixedRoles: true }],
});

/**
 * Each entry has a type of consumer, and the configuration steps of its first and of its second run.
 * `java/Restarting.java` applies the steps in order.
 */
const RESTARTS = [
  ['push', 'broadcast install', 'broadcast install'],
  ['push', 'install broadcast', 'install broadcast'],
  ['pull', 'broadcast install', 'broadcast install'],
  ['pull', 'install broadcast', 'install broadcast'],
  // The library is added to a consumer, and then removed from one.
  ['push', 'named broadcast', 'named install broadcast'],
  ['push', 'named broadcast install', 'named broadcast'],
  // Release 0.2.0 of the library kept the offsets under this name.
  ['push', 'named~pollux1~idc-b broadcast', 'named broadcast install'],
  // Clustering consumers keep their offsets at the brokers.
  ['push', 'install', 'install'],
  ['pull', 'install', 'install'],
] as const;

async function restartEach(agent: Agent, version: string, topic: string, findings: Findings): Promise<void> {
  for (const [nth, [kind, first, second]] of RESTARTS.entries()) {
    const group = `restarts-${version[0]}-${nth}`;
    /** Runs the consumer until it has received a message that was sent after its start. */
    const run = async (name: string, steps: string): Promise<void> => {
      const id = String(await agent.ask('start', name, group, topic, kind, ...steps.split(' ')));
      if (steps.endsWith('broadcast install'))
        findings.expect(
          /^[^@]+@(DEFAULT|named)(@STREAM)?$/.test(id),
          `${version}, ${steps}: the client id is ${id}`,
        );
      await eventually(`${name} reads`, async () => {
        await agent.send(name, topic, { count: 1 });
        return agent.gotBy(name).some(({ of }) => of === name);
      });
      await agent.ask('stop', name);
    };
    await run(`${group}-first`, first);
    const { taken } = await agent.send(`${group}-meanwhile`, topic, { count: 3 });
    await run(`${group}-second`, second);
    const got = new Set(
      agent.gotBy(`${group}-second`).flatMap(({ of, n }) => (of === `${group}-meanwhile` ? n : [])),
    );
    findings.expect(
      taken === 3 && got.size === 3,
      `${version}, ${kind}, ${first}, then ${second}: ${got.size} of the ${taken} messages sent meanwhile arrived`,
    );
  }
}

async function restarts(ground: RocketmqGround, findings: Findings): Promise<void> {
  const { sites, jars, directory, nameServers } = ground;
  const looking = ground.agents[CLIENT_IDC];
  const topic = 'news';
  // One queue, because a consumer stores no offset for a queue from which it has not read.
  await looking.mqadmin('updateTopic', '-n', nameServers, '-c', CLUSTER, '-t', topic, '-r', '1', '-w', '1');
  for (const { name, nameServer } of ground.tier.nodes)
    await eventually(`${name} has the route`, () => looking.ask('route', nameServer, topic));
  const hosts = [];
  for (const version of RELEASES)
    hosts.push({ version, host: await sites.host(CLIENT_IDC, `restarts-${version[0]}`) });
  await Promise.all(
    hosts.map(async ({ version, host }) => {
      const agent = await Agent.start(host, { jars, version, nameServers, directory, zone: '' });
      await restartEach(agent, version, topic, findings).finally(() => agent.end());
    }),
  );
  findings.figure('restarts', RELEASES.length * RESTARTS.length);
}

export const RESTARTS_ROW: Row = {
  name: 'library-restarts',
  what: `broadcasting and clustering consumers of ${RELEASES.join(' and ')} with NearAllocation keep their offsets`,
  at: 'pollux',
  ground: oneBrokerGround,
  run: restarts,
};
