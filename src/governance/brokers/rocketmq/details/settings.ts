/**
 * Compares the settings of a set's brokers, and withholds their secrets. A broker answers with every line of its file,
 * also those of plug-ins that pollux does not know. So a text value is shown only if its setting is known to be
 * harmless.
 */
import { type BrokerDetails, WITHHELD } from '../../../topics/details.ts';

const namesIn = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

/**
 * These settings identify a broker, or its ports and paths on its host, so they usually differ within a set. None is a
 * secret.
 */
const PER_BROKER =
  namesIn(`bindAddress brokerConfigPath brokerIP1 brokerIP2 brokerId brokerRole dLegerSelfId haListenPort
  haMasterAddress listenPort metricsPromExporterHost rocketmqHome authConfigPath readOnlyCommitLogStorePaths storePathBrokerIdentity
  storePathCommitLog storePathDLedgerCommitLog storePathEpochFile storePathRootDir startAcceptSendRequestTimeStamp`);

const HARMLESS_TEXTS = namesIn(`authenticationMetadataProvider authenticationProvider authenticationStrategy
  authorizationMetadataProvider authorizationProvider authorizationStrategy bottomMostCompressionTypeForConsumeQueueStore
  brokerClusterName brokerName clusterName combineAssignOffsetCQType combineCQLoadingCQTypes combineCQPreferCQType configBlackList
  configManagerVersion configName controllerAddr dLegerGroup dLegerPeers defaultMessageRequestMode deleteWhen flushDiskType
  messageDelayLevel messageStorePlugIn metricsExporterType msgTraceTopicName namesrvAddr preferredLeaderId regionId
  rocksdbCompressionType storeType tieredStorageLevel timerCheckMetricsWhen`);

/** A setting with such a name is withheld even if its value is a number, because a password may consist of digits. */
const SECRET_NAME = /secret|pass|pwd|token|credential|(key|keyid|pin|salt|user|auth)$/i;

function isHarmless(name: string, value: string): boolean {
  if (PER_BROKER.has(name) || HARMLESS_TEXTS.has(name) || value === 'true' || value === 'false') return true;
  return /^-?\d+(\.\d+)?$/.test(value) && !SECRET_NAME.test(name);
}

/**
 * The broker does not escape the line breaks in a value. The last line of a key in base64 would look like a setting whose value is
 * empty or `=`, so such lines are left out.
 */
function parseSettings(text: string): ReadonlyMap<string, string> {
  const lines = [...text.matchAll(/^([\w.-]+)=([^=\r\n].*)$/gm)];
  return new Map(lines.map(([, name = '', value = '']) => [name, value.trim()]));
}

/** Numbers of threads follow the host's processors, and older releases lower the ratio at each start as a slave. */
const SELF_CHOSEN = /Thread(s|Nums?|PoolNums?|PoolSize)$|^accessMessageInMemoryMaxRatio$/;

/** The settings that the brokers of a set usually share. `conceal` replaces each value that may be a secret. */
export const sharedSettings = (text: string, conceal: (value: string) => string): [string, string][] =>
  [...parseSettings(text)]
    .filter(([name]) => !PER_BROKER.has(name) && !SELF_CHOSEN.test(name))
    .map(([name, value]) => [name, isHarmless(name, value) ? value : conceal(value)]);

/**
 * Compares the brokers' settings. `texts` has each broker's answer, or null if the broker did not answer. A missing
 * answer does not count as a difference.
 */
export function compareSettings(texts: readonly (string | null)[]): BrokerDetails['settings'] {
  const ofBrokers = texts.map((text) => (text === null ? null : parseSettings(text)));
  const answers = ofBrokers.filter((settings) => settings !== null);
  const names = new Set(answers.flatMap((settings) => [...settings.keys()]));
  return [...names].sort().map((name) => {
    const values = ofBrokers.map((settings) => settings?.get(name) ?? null);
    const differs = new Set(answers.map((settings) => settings.get(name))).size > 1;
    const ifDifferent = PER_BROKER.has(name) ? 'expected' : 'unexpected';
    return {
      name,
      values: values.map((value) => (value === null || isHarmless(name, value) ? value : WITHHELD)),
      difference: differs ? ifDifferent : 'none',
    };
  });
}
