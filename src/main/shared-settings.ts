/**
 * The settings that must be the same on all nodes, in the form that a node sends to its peers for comparison.
 * A node omits settings that do not apply to it, such as the users of a listener that it lacks.
 *
 * Traffic between nodes may be unencrypted, so secrets and lists are sent as HMACs keyed with the peer secret:
 * an eavesdropper cannot test guesses. A weak peer secret could itself be guessed from a handshake. In that
 * case the only secret that is compared is a strong `steeringSecret`.
 */

import { createHmac } from 'node:crypto';
import { DIGEST_MARK, STEERING_SETTING } from '../core/node/node-comparison.ts';
import type { SharedSettings } from '../core/node/ports.ts';
import { weaknessOfSecret } from '../core/primitives/secret-strength.ts';
import type { Configuration } from './config.ts';
import type { BrokerAccessSection, SecretSetting } from './config-schema.ts';
import type { SecretReader } from './operator-token.ts';
import { RECOVERY_SETTING } from './security/token-recovery.ts';

const DIGEST_CHARACTERS = 12;
const NOT_SET = 'not set';

/** Settings by name, for comparison between nodes. A list is hashed regardless of its order; null is not compared. */
type Values = Readonly<Record<string, string | number | boolean | readonly unknown[] | undefined | null>>;
type PasswordReader = (source: SecretSetting | undefined) => string | undefined;

function redisValues({ redis, sites, nodes, node }: Configuration, password: PasswordReader): Values {
  const site = nodes.find(({ name }) => name === node)?.site;
  // A node at the witness site needs no `redis` section, so its absence is compared only for a node in an IDC.
  if (redis === undefined)
    return sites.some(({ name, kind }) => name === site && kind === 'idc')
      ? { [STEERING_SETTING]: undefined }
      : {};
  const { admin, applicationPassword, sentinels } = redis;
  return {
    'redis.admin': admin && [[admin.username, password(admin.password)]],
    'redis.applicationPassword': applicationPassword && [password(applicationPassword)],
    'redis.sentinels': sentinels && [[sentinels.username, password(sentinels.password)]],
    'redis.tls': redis.tls && true,
    'redis.tls.serverName': redis.tls ? [redis.tls.serverName] : null,
    'redis.tls.verifyName': redis.tls ? redis.tls.verifyName !== false : null,
    'redis.trustAddresses': redis.trustAddresses === true,
  };
}

/** The settings of RocketMQ and Kafka to compare. Certificate files may differ between nodes, so only the use of TLS counts. */
function brokerValues({ rocketmq, kafka, listen }: Configuration, password: PasswordReader): Values {
  const { brokers, clusters, listenerTls } = rocketmq ?? {};
  const compared = ({ account, tls }: BrokerAccessSection): unknown => ({
    account: account && [account.accessKey, password(account.secretKey)],
    tls: tls && true,
  });
  return {
    'rocketmq.brokers': brokers && [compared(brokers)],
    'rocketmq.clusters': clusters?.map((cluster) => [cluster.name, compared(cluster)]),
    'kafka.clusters': kafka?.clusters.map(({ cluster, name, tls, sasl }) => [
      cluster,
      name,
      tls && true,
      sasl && [sasl.mechanism, sasl.username, password(sasl.password)],
    ]),
    'rocketmq.listenerTls.mode': listen.rocketmq === undefined ? null : (listenerTls?.mode ?? 'disabled'),
  };
}

function tierValues(configuration: Configuration, password: PasswordReader): Values {
  const { sites, nodes, consensus, listen, sentinel, rocketmq, addressRanges, access } = configuration;
  const { operators } = configuration.governance.webhooks;
  const users = (sentinel?.users ?? []).map((user) => [
    user.name,
    password(user.password),
    user.groups.toSorted(),
    user.idc,
  ]);
  return {
    sites: sites.map(({ name, kind }) => [name, kind]),
    // `peer` is not compared: behind NAT, each node may reach a given peer at a different address.
    nodes: nodes.map((one) => [one.name, one.site, new URL(one.http).href, one.sentinel, one.rocketmq]),
    addressRanges: addressRanges.map(({ range, idc }) => [range, idc]),
    'consensus.electionTimeoutMs': consensus.electionTimeoutMs,
    'consensus.heartbeatIntervalMs': consensus.heartbeatIntervalMs,
    'consensus.clockDriftRatio': consensus.clockDriftRatio,
    'governance.webhooks.operators': operators && [password(operators)],
    'access.readsNeedToken': access.readsNeedToken,
    'access.sessionsNeedSecret': access.sessionsNeedSecret,
    'rocketmq.signatures':
      listen.rocketmq === undefined
        ? null
        : rocketmq?.signatures && [
            rocketmq.signatures.requiredFor.toSorted(),
            ...rocketmq.signatures.accounts.map(({ accessKey, secretKey, role }) => [
              accessKey,
              password(secretKey),
              role,
            ]),
          ],
    'sentinel.users': listen.sentinel === undefined ? null : users,
    'rocketmq.operatorRanges': listen.rocketmq === undefined ? null : rocketmq?.operatorRanges,
    'rocketmq.orderMessageEnable':
      listen.rocketmq === undefined ? null : rocketmq?.orderMessageEnable === true,
    'rocketmq.deleteTopicWithBrokerRegistration':
      listen.rocketmq === undefined ? null : rocketmq?.deleteTopicWithBrokerRegistration === true,
    'rocketmq.clientPollMs': rocketmq?.clientPollMs,
    'rocketmq.brokerRanges': rocketmq?.brokerRanges,
  };
}

/**
 * The settings that this node sends to its peers for comparison. Throws ConfigurationError for an unreadable secret.
 */
export function sharedSettingsOf(configuration: Configuration, secret: SecretReader): SharedSettings {
  const key = secret(configuration.peerSecret, 'peerSecret');
  const isKeyStrong = weaknessOfSecret(key) === null;
  const password: PasswordReader = (source) =>
    source !== undefined && isKeyStrong ? secret(source, 'a password') : undefined;
  const steering = configuration.redis && secret(configuration.redis.steeringSecret, STEERING_SETTING);
  const tellsSteering = steering !== undefined && (isKeyStrong || weaknessOfSecret(steering) === null);
  const { recoveryToken } = configuration.access;
  const values: Values = {
    [RECOVERY_SETTING]: recoveryToken ? [secret(recoveryToken, RECOVERY_SETTING)] : null,
    ...tierValues(configuration, password),
    ...redisValues(configuration, password),
    ...brokerValues(configuration, password),
    ...(tellsSteering ? { [STEERING_SETTING]: [steering] } : {}),
  };
  const digest = (setting: string, list: readonly unknown[]): string =>
    createHmac('sha256', key)
      .update(`pollux setting ${setting} ${list.map((item) => JSON.stringify(item)).sort()}`)
      .digest('base64url')
      .slice(0, DIGEST_CHARACTERS);
  return Object.fromEntries(
    Object.entries(values)
      .filter(([, value]) => value !== null)
      .map(([setting, value]) => [
        setting,
        Array.isArray(value) ? `${DIGEST_MARK}${digest(setting, value)}` : String(value ?? NOT_SET),
      ]),
  );
}
