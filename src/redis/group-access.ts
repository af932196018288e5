/** The login and the TLS options for the servers of one group: its own where it has any, and else the nodes'. */
import { type ConnectionOptions, createSecureContext } from 'node:tls';
import type { GroupKey } from '../core/primitives/identifiers.ts';
import { type GroupAccess, type GroupTls, hasLogin } from '../core/state/groups/access-state.ts';
import type { Credentials } from './connections.ts';
import { openPassword } from './users/server-users.ts';

type NodeSettings = { readonly steeringSecret: string; readonly tls: ConnectionOptions | null };
type OfGroup = {
  readonly group: GroupKey;
  readonly accounts?: { readonly access?: GroupAccess | undefined } | undefined;
};

/** Parsing certificates takes milliseconds. The state keeps the same object until the settings change. */
const tlsOptions = new WeakMap<GroupTls, ConnectionOptions>();

const opened = (settings: NodeSettings, group: GroupKey, text: string | undefined): string | null =>
  text === undefined ? null : openPassword({ settings, target: { group } }, { text });

function optionsOf(settings: NodeSettings, group: GroupKey, tls: GroupTls): ConnectionOptions {
  const { ca, certificate: cert, serverName, verifyName } = tls;
  const key = opened(settings, group, tls.key);
  const ofNodes = (ca ?? cert) === undefined ? settings.tls : null;
  const own = ofNodes === null ? createSecureContext({ ca, ...(key !== null && { cert, key }) }) : undefined;
  return {
    ...ofNodes,
    rejectUnauthorized: true,
    ...(serverName !== undefined && { servername: serverName }),
    ...(verifyName === false && { checkServerIdentity: () => undefined }),
    // A getter, because the nodes' certificates are renewed on disk.
    get secureContext() {
      return own ?? ofNodes?.secureContext;
    },
  };
}

export function tlsOf(settings: NodeSettings, { group, accounts }: OfGroup): ConnectionOptions | null {
  const tls = accounts?.access?.tls;
  if (tls === undefined) return settings.tls;
  if (tls === false) return null;
  const options = tlsOptions.get(tls) ?? optionsOf(settings, group, tls);
  tlsOptions.set(tls, options);
  return options;
}

export type Logins = {
  /** The operator's account, used on servers that have no pollux users yet. */
  readonly owner: Credentials;
  readonly adminUsername: string | null;
  readonly applicationPassword: string | null;
};

export function loginsOf(admin: Credentials, applicationPassword: string | null): Logins {
  const application =
    applicationPassword === null ? null : { username: 'default', password: applicationPassword };
  return { owner: admin ?? application, adminUsername: admin?.username ?? null, applicationPassword };
}

/** The nodes' settings as they apply to one group. */
export function settingsFor<Settings extends NodeSettings>(settings: Settings, target: OfGroup): Settings {
  const access = target.accounts?.access;
  if (access === undefined) return settings;
  const tls = tlsOf(settings, target);
  if (!hasLogin(access)) return { ...settings, tls };
  // A node with another steering secret cannot decrypt a password. An empty one is then refused by the server.
  const passwordIn = (text: string): string => opened(settings, target.group, text) ?? '';
  const admin = access.admin ? { ...access.admin, password: passwordIn(access.admin.password) } : null;
  return {
    ...settings,
    tls,
    ...loginsOf(admin, access.password === undefined ? null : passwordIn(access.password)),
  };
}
