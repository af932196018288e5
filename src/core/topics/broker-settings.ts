/** Finds the unsafe settings in the sample of a RocketMQ master, and gives the text of the alert for each. */
import type { GroupName } from '../primitives/identifiers.ts';
import { dropsSlavesUnasked, masterBrokerOf } from '../state/rocketmq/broker-set-queries.ts';
import type { MetadataState } from '../state/state.ts';
import type { SetSample } from './samples.ts';

/** The facts about a broker set, from the replicated state, that decide which settings of its master are safe. */
export type SetTraits = {
  /**
   * The number of brokers in the set, whether they are running or not. If pollux is not the set's controller, only the
   * registered brokers are counted.
   */
  readonly brokerCount: number;
  /**
   * True if the tier elects the set's master, and that master runs a RocketMQ release which drops slaves from the sync
   * state set without the tier's consent.
   */
  readonly masterDropsSlaves: boolean;
};

export function setTraitsOf(
  state: Pick<MetadataState, 'brokerSets' | 'namedSets' | 'registrations'>,
  name: GroupName,
): SetTraits {
  const set = state.brokerSets.get(name);
  if (set === undefined)
    return { brokerCount: state.namedSets.get(name)?.addresses.size ?? 0, masterDropsSlaves: false };
  const master = masterBrokerOf(set);
  return {
    brokerCount: set.brokers.size,
    masterDropsSlaves: master !== null && dropsSlavesUnasked(state, master),
  };
}

export type MasterSettings = Pick<SetSample, 'createsTopics' | 'acknowledgesEarly' | 'inSyncReplicas'>;

export type SettingAlert = {
  readonly name: 'brokerCreatesTopics' | 'brokerAcknowledgesEarly' | 'brokerDropsSlaves';
  /**
   * Describes the unsafe setting, in words that complete the sentence "The master has …". Returns null if the settings
   * are safe or unknown.
   */
  faultOf(settings: MasterSettings, set: SetTraits): string | null;
};

export const SETTING_ALERTS: readonly SettingAlert[] = [
  {
    name: 'brokerCreatesTopics',
    faultOf: ({ createsTopics }) =>
      createsTopics ? 'autoCreateTopicEnable=true, so it creates any topic that a producer names' : null,
  },
  {
    name: 'brokerAcknowledgesEarly',
    faultOf: ({ acknowledgesEarly, inSyncReplicas = 1 }, { brokerCount }) => {
      if (!acknowledgesEarly || inSyncReplicas >= Math.max(2, brokerCount)) return null;
      const alternative = brokerCount > 1 ? `, or set inSyncReplicas=${brokerCount} there` : '';
      return `allAckInSyncStateSet=false, so a failover can lose messages that got SEND_OK. Set that option to true on all brokers of the set${alternative}`;
    },
  },
  {
    name: 'brokerDropsSlaves',
    faultOf: ({ acknowledgesEarly }, { brokerCount, masterDropsSlaves }) => {
      // With `allAckInSyncStateSet` a broker ignores `inSyncReplicas`.
      if (acknowledgesEarly !== false || !masterDropsSlaves || brokerCount < 2) return null;
      return (
        'allAckInSyncStateSet=true, which is not enough in RocketMQ 5.4.0 and newer: a master that was cut off and replaced ' +
        'can answer SEND_OK to messages that are then lost. To prevent that, run RocketMQ 5.3.4, or set allAckInSyncStateSet=false, ' +
        `inSyncReplicas=${brokerCount} and minInSyncReplicas=${brokerCount} on all brokers of the set. ` +
        'With those settings the set takes no writes while a broker is missing'
      );
    },
  },
];
