/** Tries the gateway's login at the brokers of a route, each time on a new connection. */
import type { RouteAnswer } from '../contract/routes.ts';
import { isKnownKind } from '../core/primitives/broker-kinds.ts';
import { LOGIN_CHECKS } from '../sdk/external/logins.ts';
import type { LoginOutcome } from '../sdk/external/port.ts';
import type { ProducerOptions } from '../sdk/producer.ts';
import { openConnection } from '../sdk/redis-connection.ts';

/** The content of `--brokers-file`. */
export type BrokerLogins = Pick<ProducerOptions, 'password' | 'tls' | 'kafka' | 'rocketmq'>;

export type LoginTarget = {
  /** The name of the broker group or the external cluster. */
  readonly name: string;
  /** A topic that the gateway's callers use on these brokers. */
  readonly topic: string;
  /**
   * The address and the user of the login. A master that was just demoted refuses every login, so a refusal counts only
   * if it is repeated with the same address and user.
   */
  readonly terms: string;
  /** Whether the login is tried periodically, and not only after a failure or a change of the brokers file. */
  readonly isRoutine: boolean;
  tryLogin(logins: BrokerLogins): Promise<LoginOutcome>;
};

async function tryRedisLogin(
  address: string,
  username: string,
  { password = '', tls }: BrokerLogins,
): Promise<LoginOutcome> {
  const opened = await openConnection({
    address,
    username,
    password,
    tls: tls ?? null,
    name: 'pollux-gateway-check',
  });
  if (opened.kind === 'failed') return opened.reply === null ? 'unknown' : 'refused';
  opened.connection.close();
  return 'accepted';
}

/**
 * Returns the logins to try for a route. A refusal by a Redis master is ignored if the route is stale: the route may
 * name a master or a user that is gone, so the password may still be right.
 */
export function loginTargetsOf(
  { topic, groups, external, stale }: RouteAnswer,
  isCurrent: boolean,
): LoginTarget[] {
  const masters = groups.map(
    ({ group, master, write }): LoginTarget => ({
      name: group,
      topic,
      terms: `${master?.address} ${write?.user}`,
      isRoutine: true,
      async tryLogin(logins) {
        if (master === null || write === null) return 'unknown';
        const outcome = await tryRedisLogin(master.address, write.user, logins);
        return outcome === 'refused' && (stale || !isCurrent) ? 'unknown' : outcome;
      },
    }),
  );
  const known = (external?.clusters ?? []).filter(({ kind }) => isKnownKind(kind));
  const clusters = known.map(
    (cluster): LoginTarget => ({
      name: cluster.name,
      topic,
      terms: cluster.addresses.join(),
      isRoutine: LOGIN_CHECKS[cluster.kind].isRoutine,
      tryLogin: (logins) => LOGIN_CHECKS[cluster.kind].tryLogin({ cluster, topic, isOrdered: false }, logins),
    }),
  );
  return [...masters, ...clusters];
}
