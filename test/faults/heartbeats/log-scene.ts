/** Three nodes, a group of the example broker, and a writer in each IDC. Every process has a host of its own. */
import { type GroupDetail, groupDetailSchema } from '../../../src/contract/groups.ts';
import { eventually } from '../../support/eventually.ts';
import { type ExampleBroker, LOG_GROUP, startExampleBrokers } from '../../support/example-brokers.ts';
import { type Idc, isWhole } from '../../support/ground.ts';
import { createSites, type Sites } from '../../support/sites.ts';
import { startTier, type Tier } from '../../support/tier.ts';
import { clientHost } from '../fault-ground.ts';
import { type IdcClients, moreAcknowledged, startClients } from '../idc-clients.ts';

/** So many writes in an IDC say that the group takes writes. */
const ENOUGH = 20;

export class LogScene {
  readonly sites: Sites;
  readonly tier: Tier;
  readonly brokers: readonly ExampleBroker[];
  readonly clients: IdcClients;

  private constructor(sites: Sites, tier: Tier, brokers: readonly ExampleBroker[], clients: IdcClients) {
    this.sites = sites;
    this.tier = tier;
    this.brokers = brokers;
    this.clients = clients;
  }

  static async start(): Promise<LogScene> {
    const sites = await createSites();
    const tier = await startTier({ machineFor: sites.host, timing: 'default' });
    const brokers = await startExampleBrokers(tier, sites.host);
    const clients = await startClients(
      tier.urls,
      (idc) => sites.host(idc, clientHost(idc)),
      [],
      'log-writer',
    );
    return new LogScene(sites, tier, brokers, clients);
  }

  /** As the witness shows it, which no fault here cuts off. */
  async group(): Promise<GroupDetail> {
    const { body } = await this.tier.call('GET', `/v1/groups/${LOG_GROUP}`, undefined, this.tier.nodes[2]);
    return groupDetailSchema.parse(body);
  }

  /** Waits for an active master of a later epoch. */
  masterAfter(epoch: number): Promise<ExampleBroker> {
    return eventually(`a master after epoch ${epoch}`, async () => {
      const group = await this.group();
      const isNew = group.epoch > epoch && group.phase.kind === 'active';
      return (isNew && this.brokers.find(({ id }) => id === group.master?.replica)) || null;
    });
  }

  async whole(): Promise<void> {
    await eventually('the group is whole', async () => isWhole(await this.group()));
  }

  acknowledges(idcs?: readonly Idc[]): Promise<void> {
    return moreAcknowledged(this.clients, ENOUGH, idcs);
  }

  async close(): Promise<void> {
    await this.clients.close();
    await Promise.all(this.brokers.map((broker) => broker.kill()));
    await this.tier.close();
    await this.sites.close();
  }
}
