/** Which broker a request claims to come from. `broker-hosts.ts` checks that claim against the connection's host. */
import type { MetadataState } from '../../core/state/state.ts';
import { REQUEST } from '../wire/codes.ts';
import type { Fields, RemotingCommand } from '../wire/remoting-command.ts';
import type { BrokerAt, Service } from './broker-hosts.ts';
import { brokerNameIn, textIn, wholeIn } from './names.ts';

export type Sender = BrokerAt & {
  /** What the request does, if a broker never sends it first. Such a request cannot show that the broker has a new host. */
  readonly action: string | null;
};

type Reader = (fields: Fields, state: MetadataState) => Sender | null;

const byAddress =
  (field: string, service: Service, action: string | null = null): Reader =>
  (fields) => {
    const name = brokerNameIn(textIn(fields, 'brokerName'));
    // A check code has a time after the address.
    const [address = ''] = textIn(fields, field).split(';');
    return name.ok ? { name: name.value, address, service, action } : null;
  };

const byId =
  (field: string, action: string | null = null): Reader =>
  (fields, { brokerSets }) => {
    const name = brokerNameIn(textIn(fields, 'brokerName'));
    if (!name.ok) return null;
    const address = brokerSets.get(name.value)?.brokers.get(wholeIn(fields, field) ?? 0)?.address ?? '';
    return { name: name.value, address, service: 'controller', action };
  };

const ofHeartbeat: Reader = (fields, state) =>
  byAddress('brokerAddr', fields.has('brokerId') ? 'controller' : 'nameServer')(fields, state);

const ofRateHook: Reader = (fields, { registrations }) => {
  const broker = registrations.get(textIn(fields, 'broker'));
  if (broker === undefined) return null;
  return { name: broker.name, address: broker.address, service: 'rates', action: null };
};

const READERS: ReadonlyMap<number, Reader> = new Map([
  [REQUEST.registerBroker, byAddress('brokerAddr', 'nameServer')],
  [REQUEST.unregisterBroker, byAddress('brokerAddr', 'nameServer', 'unregister it')],
  [REQUEST.queryDataVersion, byAddress('brokerAddr', 'nameServer')],
  [REQUEST.brokerHeartbeat, ofHeartbeat],
  [REQUEST.controllerGetNextBrokerId, byId('brokerId')],
  [REQUEST.controllerApplyBrokerId, byAddress('registerCheckCode', 'controller')],
  [REQUEST.controllerRegisterBroker, byAddress('brokerAddress', 'controller')],
  [REQUEST.controllerElectMaster, byId('brokerId')],
  [REQUEST.controllerAlterSyncStateSet, byId('masterBrokerId', 'change its sync state set')],
  [REQUEST.getReplicationState, byId('brokerId')],
  [REQUEST.shareRates, ofRateHook],
]);

/** Null for a client's request, and for one without a valid set, which its command refuses. */
export const senderOf = ({ code, fields }: RemotingCommand, state: MetadataState): Sender | null =>
  READERS.get(code)?.(fields, state) ?? null;
