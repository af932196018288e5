/** Finds the unsafe settings in the sample of a RocketMQ master, and gives the text of the alert for each. */
import type { GroupName } from '../../core/primitives/identifiers.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { SetSample } from './samples.ts';

/** The facts about a broker set, from the replicated state, that decide which settings of its master are safe. */
export type SetTraits = {
  /**
   * The number of brokers in the set, whether they are running or not. If pollux is not the set's controller, only the
   * registered brokers are counted.
   */
  readonly brokerCount: number;
};

export function setTraitsOf(
  state: Pick<MetadataState, 'brokerSets' | 'namedSets'>,
  name: GroupName,
): SetTraits {
  const brokers = state.brokerSets.get(name)?.brokers ?? state.namedSets.get(name)?.addresses;
  return { brokerCount: brokers?.size ?? 0 };
}

export type MasterSettings = Pick<SetSample, 'createsTopics' | 'acknowledgesEarly' | 'inSyncReplicas'>;

export type SettingAlert = {
  readonly name: 'brokerCreatesTopics' | 'brokerAcknowledgesEarly';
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
      return 'allAckInSyncStateSet=false, so a failover can lose messages that got SEND_OK. Set that option to true on all brokers of the set';
    },
  },
];
