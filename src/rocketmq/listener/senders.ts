/** Which broker a request claims to come from. `admission.ts` checks that claim against the connection's host. */
import type { MetadataState } from '../../core/state/state.ts';
import { REQUEST } from '../wire/codes.ts';
import type { Fields, RemotingCommand } from '../wire/remoting-command.ts';
import { type BrokerAt, controllerLinksOf, type LinkKind } from './broker-hosts.ts';
import { brokerNameIn, textIn, wholeIn } from './names.ts';

export type ClaimedBroker = BrokerAt & {
  /** A periodic request shows from which host its link comes. Any other request is only checked against the links. */
  readonly isPeriodic: boolean;
};

type Reader = (fields: Fields, state: MetadataState) => ClaimedBroker | null;

const byAddress =
  (field: string, link: LinkKind, kind: 'periodic' | 'single'): Reader =>
  (fields) => {
    const name = brokerNameIn(textIn(fields, 'brokerName'));
    // A check code has a time after the address.
    const [address = ''] = textIn(fields, field).split(';');
    return name.ok ? { name: name.value, address, links: [link], isPeriodic: kind === 'periodic' } : null;
  };

const byId =
  (field: string, linksOf: typeof controllerLinksOf, kind: 'periodic' | 'single'): Reader =>
  (fields, { brokerSets }) => {
    const name = brokerNameIn(textIn(fields, 'brokerName'));
    if (!name.ok) return null;
    const broker = brokerSets.get(name.value)?.brokers.get(wholeIn(fields, field) ?? 0);
    const address = broker?.address ?? '';
    return { name: name.value, address, links: linksOf(broker), isPeriodic: kind === 'periodic' };
  };

const ofHeartbeat: Reader = (fields, state) =>
  byAddress('brokerAddr', fields.has('brokerId') ? 'controller' : 'nameServer', 'periodic')(fields, state);

const ofRateHook: Reader = (fields, { registrations }) => {
  const broker = registrations.get(textIn(fields, 'broker'));
  if (broker === undefined) return null;
  return { name: broker.name, address: broker.address, links: ['rates'], isPeriodic: true };
};

/** For requests that only ask, and that can bypass a load balancer. Every host that may join the set may send them. */
const noLinks = (): readonly LinkKind[] => [];

const READERS: ReadonlyMap<number, Reader> = new Map([
  [REQUEST.registerBroker, byAddress('brokerAddr', 'nameServer', 'periodic')],
  [REQUEST.unregisterBroker, byAddress('brokerAddr', 'nameServer', 'single')],
  [REQUEST.queryDataVersion, byAddress('brokerAddr', 'nameServer', 'periodic')],
  [REQUEST.brokerHeartbeat, ofHeartbeat],
  [REQUEST.controllerGetNextBrokerId, byId('brokerId', noLinks, 'single')],
  [REQUEST.controllerApplyBrokerId, byAddress('registerCheckCode', 'controller', 'single')],
  [REQUEST.controllerRegisterBroker, byAddress('brokerAddress', 'controller', 'single')],
  [REQUEST.controllerElectMaster, byId('brokerId', noLinks, 'single')],
  [REQUEST.controllerAlterSyncStateSet, byId('masterBrokerId', controllerLinksOf, 'single')],
  [REQUEST.getReplicationState, byId('brokerId', () => ['plugIn'], 'periodic')],
  [REQUEST.pulse, byId('brokerId', () => ['plugIn'], 'single')],
  [REQUEST.shareRates, ofRateHook],
]);

/** Null for a client's request, and for one without a valid set, which its command refuses. */
export const senderOf = ({ code, fields }: RemotingCommand, state: MetadataState): ClaimedBroker | null =>
  READERS.get(code)?.(fields, state) ?? null;
