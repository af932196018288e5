/** What a node leaves unprotected, for its log, `pollux status` and `pollux doctor`. Each gap names what closes it. */
import { existsSync, readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import type { SecurityGap } from '../../contract/status.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { admitsEveryHost } from '../../core/state/rocketmq/inherited-hosts.ts';
import type { MetadataState, TierMember } from '../../core/state/state.ts';
import type { Configuration } from '../config.ts';
import { siteKindOf } from '../settings.ts';
import { tlsModeOf } from './settings.ts';
import { RECOVERY_SETTING } from './token-recovery.ts';

/** The messages by name of the gap; false for a gap that this node does not have. */
const listed = (gaps: Readonly<Record<string, string | false>>): SecurityGap[] =>
  Object.entries(gaps).flatMap(([name, message]) => (message === false ? [] : { name, message }));

const WITH_FILE = { config: 'FILE' } as const;

function hasTails({ directory, dataDirectory }: Configuration): boolean {
  const tails = resolve(directory, dataDirectory, 'tails');
  try {
    return existsSync(tails) && readdirSync(tails).length > 0;
  } catch {
    // Something is there that this user cannot read.
    return true;
  }
}

/** Whether every caller of the RocketMQ listener may send operators' requests. */
export const admitsAnyOperator = ({ rocketmq }: Configuration): boolean =>
  rocketmq?.operatorRanges === undefined && rocketmq?.signatures?.requiredFor.includes('operators') !== true;

/** Behind nginx or Traefik, oauth2-proxy neither sets nor removes the default headers, so users can send their own. */
function loginHeadersGap({ loginProxy }: Configuration['access']): string | false {
  if (loginProxy === undefined) return false;
  const { userHeader, groupsHeader, roles } = loginProxy;
  const reliesOnDefault = userHeader === undefined || (roles.length > 0 && groupsHeader === undefined);
  return (
    reliesOnDefault &&
    `Users can claim any ${roles.length > 0 ? 'role' : 'name'} unless the login proxy overwrites the default headers: name those that it sets in access.loginProxy.userHeader and groupsHeader (docs/guides/tokens.md#login-proxy)`
  );
}

export function configuredGaps(configuration: Configuration): SecurityGap[] {
  const { tls, access, listen, sentinel, node } = configuration;
  const plain = [
    ...(tls?.mode === 'permissive' ? ['peer'] : []),
    ...(['http', 'sentinel', 'rocketmq'] as const).filter(
      (listener) => listen[listener] !== undefined && tlsModeOf(configuration, listener) !== 'enforcing',
    ),
  ];
  return listed({
    noTls:
      tls === undefined &&
      `Tokens and passwords travel unencrypted: ${commandLine('secure certificate', [], WITH_FILE)}`,
    plainText:
      tls !== undefined &&
      plain.length > 0 &&
      `Plain text is still accepted (${plain.join(', ')}): ${commandLine('secure enforce-tls', [], WITH_FILE)}`,
    openReads:
      !access.readsNeedToken &&
      `Anybody may read the state and join consumer groups: ${commandLine('secure require-tokens', [], WITH_FILE)}`,
    openSentinel:
      access.readsNeedToken &&
      sentinel?.users.some(({ password }) => password === undefined) === true &&
      `Sentinel clients need no login: ${commandLine('secure require-tokens', [], WITH_FILE)}`,
    unprovenSessions:
      !access.sessionsNeedSecret &&
      `Reports of SDKs before 0.2.0 can be forged: ${commandLine('secure require-session-secrets', [], WITH_FILE)}`,
    unsignedOperators:
      listen.rocketmq !== undefined &&
      admitsAnyOperator(configuration) &&
      'Any RocketMQ client may delete routes and move masters: set rocketmq.signatures with requiredFor: [operators] (docs/guides/rocketmq-security.md)',
    defaultLoginHeaders: loginHeadersGap(access),
    recoveryToken:
      access.recoveryToken !== undefined &&
      `A restart would make ${RECOVERY_SETTING} valid again: remove the setting`,
    witnessData:
      siteKindOf(configuration, node) === 'witness' &&
      hasTails(configuration) &&
      'The witness holds writes of old masters: move the folder tails of its data directory into an IDC',
  });
}

export const stateGaps = ({ listen, rocketmq }: Configuration, state: MetadataState): SecurityGap[] =>
  listed({
    unsignedBrokers:
      listen.rocketmq !== undefined &&
      admitsEveryHost(state) &&
      rocketmq?.signatures?.requiredFor.includes('brokers') !== true &&
      `Anybody may register as a RocketMQ broker until the upgrade is finished: ${commandLine('tier upgrade finish', [])}`,
    openTopics:
      !state.enforcesGrants &&
      state.applications.size > 0 &&
      `Every application may use the topics of all others: ${commandLine('secure enforce-grants', [], { plan: true })}`,
  });

type Links = ReadonlyMap<string, { readonly whyPlain?: string }>;

/** The gaps of the configuration, and those that only the running node knows. */
export function securityGapsOf(
  configuration: Configuration,
  nodes: readonly TierMember[],
  links: Links,
): SecurityGap[] {
  const plainLinks = [...links].flatMap(([peer, { whyPlain }]) =>
    whyPlain === undefined
      ? []
      : { name: 'plainLink', message: `The link to ${peer} is not encrypted: ${whyPlain}` },
  );
  const self = nodes.find(({ name }) => name === configuration.node);
  const isOutdated =
    self?.httpUrl.startsWith('http:') === true && tlsModeOf(configuration, 'http') === 'enforcing';
  const update = commandLine('member update', [configuration.node], {
    http: self?.httpUrl.replace('http', 'https'),
  });
  return [
    ...plainLinks,
    ...listed({ plainUrl: isOutdated && `Clients are given a URL that this node refuses: ${update}` }),
    ...configuredGaps(configuration),
  ];
}
