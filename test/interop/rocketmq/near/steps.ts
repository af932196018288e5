/** What is done to brokers and applications while a fleet runs. */
import { brokerSetDetailSchema } from '../../../../src/contract/broker-sets.ts';
import { eventually } from '../../../support/eventually.ts';
import { CLIENT_IDC, CLUSTER, type Idc, type RocketmqGround, type SetName, SITES } from '../ground.ts';
import type { Fleet } from './fleet.ts';
import { pollux } from './ground.ts';

/** The IDC and the set that the steps strike. */
const STRUCK: Idc = 'idc-a';
const STRUCK_SET: SetName = 'set-a';

export type Step = {
  readonly name: string;
  /** Returns when the tier has changed its routes, where the step changes any. */
  readonly act: (ground: RocketmqGround, fleet: Fleet) => Promise<unknown>;
  /** After it, producers write to all sets alike. */
  readonly isWithoutRule?: boolean;
  /** After it, this set takes no writes. */
  readonly closes?: SetName;
  /** Brokers list the members of a lost IDC until their heartbeats time out. */
  readonly isSilent?: boolean;
  /** A producer cannot avoid a master that has just died. */
  readonly mayFailSends?: boolean;
};

const hasMasterIn = (ground: RocketmqGround, idc: Idc): Promise<true> =>
  eventually(
    `the master of ${STRUCK_SET} is in ${idc}`,
    async () => (await ground.master(STRUCK_SET)).place.idc === idc,
  );

const writePermission = ({ agents, nameServers }: RocketmqGround, command: string): Promise<string> =>
  agents[CLIENT_IDC].mqadmin(command, '-n', nameServers, '-b', STRUCK_SET);

async function loseIdc(ground: RocketmqGround, fleet: Fleet, how: () => Promise<unknown>): Promise<void> {
  fleet.abandon(STRUCK);
  await how();
  await eventually(`the master of ${STRUCK_SET} is in ${CLIENT_IDC}`, async () => {
    const shown = JSON.parse(await pollux(ground, 'broker-set', 'show', STRUCK_SET, '--json'));
    return brokerSetDetailSchema.parse(shown).master?.site === CLIENT_IDC;
  });
}

export const STEPS = {
  withoutRule: { name: 'no rule', act: async () => undefined, isWithoutRule: true },
  rule: { name: 'rule prefer', act: (ground, { topic }) => pollux(ground, 'topic', 'near', topic, 'prefer') },
  wipe: {
    name: `${STRUCK_SET} wiped`,
    act: (ground) => writePermission(ground, 'wipeWritePerm'),
    closes: STRUCK_SET,
  },
  unwipe: { name: `${STRUCK_SET} writable again`, act: (ground) => writePermission(ground, 'addWritePerm') },
  stopConsumers: { name: `consumers of ${STRUCK} stopped`, act: (_, fleet) => fleet.stopConsumers(STRUCK) },
  startConsumers: { name: `consumers of ${STRUCK} started`, act: (_, fleet) => fleet.startConsumers(STRUCK) },
  killMaster: {
    name: `master of ${STRUCK_SET} killed`,
    mayFailSends: true,
    act: async (ground) => {
      await (await ground.master(STRUCK_SET)).kill();
      await hasMasterIn(ground, CLIENT_IDC);
    },
  },
  restartMaster: {
    name: `master back in ${STRUCK}`,
    act: async (ground) => {
      await ground.repair();
      await ground.whole();
      await pollux(ground, 'idc', 'return', STRUCK, STRUCK_SET, '--cluster', CLUSTER, '--healthy', '1s');
      await hasMasterIn(ground, STRUCK);
    },
  },
  evacuate: {
    name: `${STRUCK} evacuated`,
    act: async (ground) => {
      await ground.whole();
      await pollux(ground, 'idc', 'evacuate', STRUCK);
      await hasMasterIn(ground, CLIENT_IDC);
    },
  },
  return: {
    name: `returned to ${STRUCK}`,
    act: async (ground) => {
      await pollux(ground, 'idc', 'return', STRUCK);
      await hasMasterIn(ground, STRUCK);
    },
  },
  killIdc: {
    name: `${STRUCK} lost`,
    mayFailSends: true,
    act: async (ground, fleet) => {
      await ground.whole();
      await loseIdc(ground, fleet, () =>
        Promise.all([
          ground.agents[STRUCK].end(),
          ...ground.brokers.filter(({ place }) => place.idc === STRUCK).map((broker) => broker.kill()),
          ...ground.tier.nodes.filter(({ site }) => site === STRUCK).map((node) => node.kill()),
        ]),
      );
    },
  },
  cutIdc: {
    name: `${STRUCK} cut off`,
    mayFailSends: true,
    isSilent: true,
    act: async (ground, fleet) => {
      await ground.whole();
      await loseIdc(ground, fleet, () =>
        ground.sites.cut(
          STRUCK,
          SITES.filter((site) => site !== STRUCK),
        ),
      );
    },
  },
} as const satisfies Record<string, Step>;
