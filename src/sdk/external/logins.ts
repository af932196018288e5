/** Tries a login at an external cluster, and does nothing else there. */
import { KafkaClient } from '../../governance/brokers/kafka/client/kafka-client.ts';
import { isLoginRefusal, loadKafka } from '../../governance/brokers/kafka/client/library.ts';
import { settingsOf } from './kafka/settings.ts';
import type { ExternalOptions, ExternalTopicPlace, LoginOutcome, RouteCluster } from './port.ts';
import { clientOptionsOf, loadRocketmq, startClient } from './rocketmq-client.ts';

async function tryKafkaLogin(
  { cluster: { addresses } }: ExternalTopicPlace,
  options: ExternalOptions,
): Promise<LoginOutcome> {
  const library = await loadKafka();
  if (!library.ok) return 'unknown';
  for (const address of addresses) {
    const client = new KafkaClient(library.value, [address], settingsOf(options));
    try {
      await client.metadata([]);
      return 'accepted';
    } catch (error) {
      if (isLoginRefusal(error)) return 'refused';
    } finally {
      client.close();
    }
  }
  return 'unknown';
}

async function tryProxyLogin(place: ExternalTopicPlace, options: ExternalOptions): Promise<LoginOutcome> {
  const library = await loadRocketmq();
  if (!library.ok) return 'unknown';
  const started = await startClient(
    place,
    (address) => new library.value.Producer({ ...clientOptionsOf(address, options), topic: place.topic }),
  );
  if (started.ok) {
    await started.value.stop();
    return 'accepted';
  }
  const { message } = started.refusal;
  // A proxy uses the same status for a missing permission as for a wrong key. Only the text shows that the login itself
  // succeeded.
  if (message.includes('no permission')) return 'accepted';
  return message.includes('UnauthorizedException') ? 'refused' : 'unknown';
}

type LoginCheck = {
  /** Whether the login leaves no trace, so that it may be tried periodically. */
  readonly isRoutine: boolean;
  tryLogin(place: ExternalTopicPlace, options: ExternalOptions): Promise<LoginOutcome>;
};

export const LOGIN_CHECKS: Readonly<Record<RouteCluster['kind'], LoginCheck>> = {
  kafka: { isRoutine: true, tryLogin: tryKafkaLogin },
  // This login is not tried periodically, because it appears at the proxy as a producer.
  rocketmq: { isRoutine: false, tryLogin: tryProxyLogin },
};
