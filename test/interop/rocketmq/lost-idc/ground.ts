/** Broker sets and stock clients in two IDCs, with the settings of `docs/concepts/two-datacentres.md`. */
import type { GroundPlanner, Idc, SetPlan, Settings } from '../ground.ts';
import { nearGround } from '../near/ground.ts';

export const SET_OF_THREE: SetPlan = { name: 'set-a', version: 'newest', idcs: ['idc-a', 'idc-a', 'idc-b'] };
export const SET_OF_FOUR: SetPlan = {
  name: 'set-b',
  version: 'newest',
  idcs: ['idc-a', 'idc-a', 'idc-b', 'idc-b'],
  settings: { totalReplicas: 4 },
};

export const ADVISED_POLL_MS = 500;
/** The agent's system properties for the advised settings of a stock Java client. */
export const ADVISED_CLIENT: Settings = {
  'agent.pollMs': ADVISED_POLL_MS,
  'agent.apiTimeoutMs': 1_000,
  'agent.heartbeatMs': 2_000,
  'rocketmq.client.rebalance.waitInterval': 2_000,
  'com.rocketmq.remoting.client.connect.timeout': 1_000,
};
/** With this setting a broker soon forgets the consumers of a lost IDC. All its clients need the short heartbeat interval. */
const EXPIRES_CONSUMERS: Settings = { channelExpiredTimeout: 15_000 };

export const otherIdc = (idc: Idc): Idc => (idc === 'idc-a' ? 'idc-b' : 'idc-a');

export const advisedGround =
  (...plans: readonly SetPlan[]): GroundPlanner =>
  async (_directory, sites) => {
    const sets = plans.map((set) => ({ ...set, settings: { ...EXPIRES_CONSUMERS, ...set.settings } }));
    const { client, ...plan } = await nearGround(sites, { pollMs: ADVISED_POLL_MS, sets });
    return { ...plan, client: { ...client, properties: { ...client?.properties, ...ADVISED_CLIENT } } };
  };
