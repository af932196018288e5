/** The roles of tokens, and which permissions each role has. `operations.ts` and `contract` say which operation needs which. */

export const ROLES = ['reader', 'client', 'broker', 'owner', 'operator', 'admin'] as const;
export type Role = (typeof ROLES)[number];

export const ROLE_MEANINGS: Readonly<Record<Role, string>> = {
  reader: "read the tier's state without secrets and messages, and ask for plans",
  client: 'look up routes, and produce and consume as the applications in its scope',
  broker: 'send heartbeats for the broker groups in its scope',
  owner:
    'do what a reader and a client may, and manage the applications in its scope with their topics, consumer groups and dead letters',
  operator:
    'read messages, and manage brokers, topics and drills, but not tokens, nodes or passwords; with a scope, only do what a reader may, and move and tune those broker groups',
  admin: 'do everything',
};

/** What the scope of a role lists. An operator needs none, and the other roles have none. */
export const SCOPE_KINDS: Readonly<Partial<Record<Role, 'applications' | 'broker groups'>>> = {
  client: 'applications',
  owner: 'applications',
  broker: 'broker groups',
  operator: 'broker groups',
};

/** The entry of a scope that stands for everything. All other entries are `cluster/name`. */
export const WHOLE_SCOPE = '*';

/** An entry of an operator's scope may also select broker groups, as `owner:TEAM` or `label:NAME=VALUE`. */
export const GROUP_SELECTOR = /^(?:owner:.+|label:[^=]+=.*)$/;

/** What a token may do, and until when. */
export type Grant = {
  readonly role: Role;
  readonly scope: readonly string[];
  /** Null for a token that never expires. */
  readonly expiresWallMs: number | null;
};

export const ADMIN_GRANT = { role: 'admin', scope: [], expiresWallMs: null } as const satisfies Grant;

type PermissionRule = {
  readonly meaning: string;
  readonly roles: readonly Role[];
  /** Who needs no token: everybody, everybody unless `access.readsNeedToken` is set, or nobody. */
  readonly anonymous: 'always' | 'whileReadsAreOpen' | 'never';
  /** True if a role with a scope has the permission only within that scope. */
  readonly isScoped?: true;
};

const READERS = ['reader', 'owner', 'operator', 'admin'] as const;

const RULES = {
  none: { meaning: 'check health, and log in', roles: ROLES, anonymous: 'always' },
  discover: { meaning: 'look up routes and masters', roles: ROLES, anonymous: 'whileReadsAreOpen' },
  read: { meaning: "read the tier's state and metrics", roles: READERS, anonymous: 'whileReadsAreOpen' },
  join: {
    meaning: 'report as a producer or consumer',
    roles: ['client', 'owner', 'admin'],
    anonymous: 'whileReadsAreOpen',
    isScoped: true,
  },
  plan: { meaning: 'ask for the plan of a change', roles: READERS, anonymous: 'never' },
  search: {
    meaning: 'find messages, and see their contents in the topics that it may read',
    roles: READERS,
    anonymous: 'never',
  },
  use: {
    meaning: 'send and read messages through a node, and find the gateways of a consumer group',
    roles: ['client', 'owner', 'operator', 'admin'],
    anonymous: 'never',
    isScoped: true,
  },
  register: { meaning: 'report as a broker', roles: ['broker', 'admin'], anonymous: 'never', isScoped: true },
  own: {
    meaning: "manage an application's topics, consumer groups and dead letters",
    roles: ['owner', 'operator', 'admin'],
    anonymous: 'never',
    isScoped: true,
  },
  operate: {
    meaning: 'manage brokers, topics and drills',
    roles: ['operator', 'admin'],
    anonymous: 'never',
    isScoped: true,
  },
  administer: { meaning: 'manage tokens, nodes and passwords', roles: ['admin'], anonymous: 'never' },
} as const satisfies Record<string, PermissionRule>;

export type Permission = keyof typeof RULES;
export const PERMISSIONS: Readonly<Record<Permission, PermissionRule>> = RULES;

export const hasPermission = (role: Role, permission: Permission): boolean =>
  PERMISSIONS[permission].roles.includes(role);

type Rights = Pick<Grant, 'role' | 'scope'>;

/** Whether the grant is an operator's of only some broker groups. */
export const isGroupOperator = ({ role, scope }: Rights): boolean =>
  role === 'operator' && scope.length > 0 && !scope.includes(WHOLE_SCOPE);

/** Whether the grant has this permission for only some applications or broker groups. */
export const isLimitedByScope = ({ role, scope }: Rights, permission: Permission): boolean =>
  PERMISSIONS[permission].isScoped === true &&
  (role === 'operator'
    ? isGroupOperator({ role, scope })
    : role in SCOPE_KINDS && !scope.includes(WHOLE_SCOPE));

/** Whether the grant has this permission in the whole tier. */
export const permitsAll = (grant: Rights, permission: Permission): boolean =>
  hasPermission(grant.role, permission) && !isLimitedByScope(grant, permission);

/** The `cluster/name` of the applications in the scope. A broker group may have the name of an application. */
export const applicationsIn = ({ role, scope }: Rights): readonly string[] =>
  SCOPE_KINDS[role] === 'applications' ? scope : [];

/** For whom a caller uses topics: for the whole tier, for every application (the scope `*`), or for these, as `cluster/name`. */
export type Principal = 'operator' | 'everyApplication' | readonly string[];

/** A caller without a token, or without this permission, acts for nobody. */
export function principalOf(grant: Rights | undefined, permission: Permission): Principal {
  if (grant === undefined || !hasPermission(grant.role, permission)) return [];
  if (permitsAll(grant, 'operate')) return 'operator';
  const applications = applicationsIn(grant);
  return applications.includes(WHOLE_SCOPE) ? 'everyApplication' : applications;
}

/** Whether the grant has the permission for the application `cluster/name`. */
export const permits = (grant: Rights, permission: Permission, key: string): boolean =>
  permitsAll(grant, permission) ||
  (hasPermission(grant.role, permission) && applicationsIn(grant).includes(key));

/** Why the role cannot have this scope, or null if it can. */
export function whyNoScope({ role, scope }: Rights): string | null {
  const kind = SCOPE_KINDS[role];
  if (role === 'operator') return null;
  if (kind === undefined)
    return scope.length === 0 ? null : `The role ${role} applies to the whole tier, and takes no scope.`;
  return scope.length > 0 && !scope.some((entry) => GROUP_SELECTOR.test(entry))
    ? null
    : `The role ${role} needs a scope: the names of ${kind}, or * for all.`;
}

/** Completes a name that a person has typed to `cluster/name`. */
export const scopeEntryOf = (text: string, cluster: string): string =>
  text === WHOLE_SCOPE || text.includes('/') || GROUP_SELECTOR.test(text) ? text : `${cluster}/${text}`;

export const hasExpired = ({ expiresWallMs }: Grant, wallMs: number): boolean =>
  expiresWallMs !== null && expiresWallMs <= wallMs;

/** Such as `owner of default/shop`. */
export const grantText = ({ role, scope }: Pick<Grant, 'role' | 'scope'>): string =>
  scope.length === 0
    ? role
    : `${role} of ${scope.includes(WHOLE_SCOPE) ? `all ${SCOPE_KINDS[role]}` : scope.join(', ')}`;

/** Such as `operator or admin`. */
export const rolesText = (permission: Permission): string =>
  PERMISSIONS[permission].roles.join(', ').replace(/, (\w+)$/, ' or $1');
