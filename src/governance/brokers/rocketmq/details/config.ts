/**
 * Reads the settings and the ACL users of one broker, to compare it with the others of its set. The broker's answers hold
 * passwords. Only digests of them leave this file.
 */
import { createHmac, randomBytes } from 'node:crypto';
import type { z } from 'zod';
import type { Acl, AclUser } from '../../../../core/broker-config/acl.ts';
import type { BrokerConfig } from '../../../../core/broker-config/running-brokers.ts';
import { accepted, type Refusal, type Result } from '../../../../core/primitives/refusal.ts';
import type { AdminConnection } from '../../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import { aclRightsSchema, aclUsersSchema } from '../../../../rocketmq/wire/messages/acl.ts';
import { sharedSettings } from './settings.ts';

/** The key never leaves this thread, so nobody can try passwords against a digest. */
const DIGEST_KEY = randomBytes(32);
const digestOf = (secret: string): string => createHmac('sha256', DIGEST_KEY).update(secret).digest('base64');

/** A broker reports these only if its file has them, and then as they are spelled there. */
const ACL_SWITCHES = ['aclEnable', 'authenticationEnabled', 'authorizationEnabled'];

const FIRST_ACL = 'ACL 1.0 has no request that lists them, so compare the files plain_acl.yml.';

type Policies = z.output<typeof aclRightsSchema>[number]['policies'];

function rightsIn(policies: Policies): AclUser['rights'] {
  const entries = policies.flatMap((policy) => policy.entries);
  const decided = (wanted: string): Set<string> =>
    new Set(
      entries
        .filter(({ decision }) => decision.toLowerCase() === wanted)
        .flatMap(({ resource, actions, sourceIps }) =>
          actions.map((action) => JSON.stringify([resource, action, sourceIps.toSorted()])),
        ),
    );
  return { allowed: decided('allow'), denied: decided('deny') };
}

const unreadAcl = ({ code, message }: Refusal): Acl => ({
  kind: 'unread',
  why: message,
  isRefused: code === 'brokerRefused',
});

async function readAcl(broker: AdminConnection, isOn: (name: string) => boolean): Promise<Acl> {
  if (!isOn('authenticationEnabled'))
    return isOn('aclEnable') ? { kind: 'unread', why: FIRST_ACL } : { kind: 'off' };
  const users = await broker.read(aclUsersSchema, { code: ADMIN_REQUEST.listUsers, mayLackBody: true });
  if (!users.ok) return unreadAcl(users.refusal);
  // A broker that checks no rights may have no store for them, and would log an error.
  const rights = isOn('authorizationEnabled')
    ? await broker.read(aclRightsSchema, { code: ADMIN_REQUEST.listAcls, mayLackBody: true })
    : null;
  if (rights?.ok === false) return unreadAcl(rights.refusal);
  const policiesOf = new Map(rights?.value.map(({ subject, policies }) => [subject, policies]));
  const entries = users.value.map(({ username, password, userType, userStatus }): [string, AclUser] => [
    username,
    {
      passwordDigest: digestOf(password ?? ''),
      isEnabled: userStatus?.toLowerCase() !== 'disable',
      isSuper: userType?.toLowerCase() === 'super',
      rights: rights && rightsIn(policiesOf.get(`User:${username}`) ?? []),
    },
  ]);
  return { kind: 'read', users: new Map(entries) };
}

export async function readBrokerConfig(broker: AdminConnection): Promise<Result<BrokerConfig>> {
  const answer = await broker.ask({ code: ADMIN_REQUEST.getBrokerConfig });
  if (!answer.ok) return answer;
  const text = answer.value.toString();
  const isOn = (name: string): boolean => new RegExp(`^${name}=true$`, 'im').test(text);
  const settings = new Map([
    ['messageStorePlugIn', ''],
    ...sharedSettings(text, digestOf),
    ...ACL_SWITCHES.map((name): [string, string] => [name, String(isOn(name))]),
  ]);
  return accepted({ settings, acl: await readAcl(broker, isOn) });
}
