/** The manual's page of roles, from the tables that the listeners enforce. */
import { ENDPOINT_ACCESS, ENDPOINTS, type EndpointName } from '../../src/contract/endpoints.ts';
import { HTTP_PAGES, ROCKETMQ_OPERATIONS, SENTINEL_OPERATIONS } from '../../src/core/access/operations.ts';
import {
  PERMISSIONS,
  type Permission,
  ROLE_MEANINGS,
  ROLES,
  type Role,
  SCOPE_KINDS,
} from '../../src/core/access/roles.ts';
import { GROUP_OPERATOR_FIELDS } from '../../src/http/scope-fields.ts';
import { code, pageTitle, table } from './markdown.ts';

type Operation = readonly [name: string, permission: Permission];

const ALL_PERMISSIONS = Object.keys(PERMISSIONS) as Permission[];
const WITHOUT_TOKEN = { always: 'yes', whileReadsAreOpen: 'if reads are open', never: '' } as const;

function cell(role: Role, permission: Permission): string {
  const { roles, isScoped } = PERMISSIONS[permission];
  if (!roles.includes(role)) return '';
  // An operator's scope lists broker groups, so it includes no application.
  if (isScoped && role === 'operator' && permission !== 'operate') return 'without a scope';
  return isScoped && role in SCOPE_KINDS ? 'in scope' : 'yes';
}

const matrix = (): string =>
  table(
    ['permission', 'allows to', 'no token', ...ROLES],
    ALL_PERMISSIONS.map((permission) => [
      code(permission),
      PERMISSIONS[permission].meaning,
      WITHOUT_TOKEN[PERMISSIONS[permission].anonymous],
      ...ROLES.map((role) => cell(role, permission)),
    ]),
  );

const byPermission = (operations: readonly Operation[]): string =>
  table(
    ['permission', 'operations'],
    ALL_PERMISSIONS.flatMap((permission) => {
      const names = operations.filter(([, needed]) => needed === permission).map(([name]) => code(name));
      return names.length === 0 ? [] : [[code(permission), names.join(', ')]];
    }),
  );

function httpOperations(): Operation[] {
  const endpoints = Object.entries(ENDPOINTS).flatMap(([name, { method, path, permission }]): Operation[] => {
    const ofPlan = ENDPOINT_ACCESS[name as EndpointName].planPermission;
    const whole: Operation = [`${method} ${path}`, permission];
    return ofPlan === undefined ? [whole] : [whole, [`${method} ${path} (plan)`, ofPlan]];
  });
  return [
    ...Object.entries(HTTP_PAGES).map(([path, permission]): Operation => [path, permission]),
    ...endpoints,
  ];
}

const groupOperatorOperations = (): string =>
  Object.entries(ENDPOINTS)
    .filter(([name]) => name in GROUP_OPERATOR_FIELDS)
    .map(([, { method, path }]) => `- ${code(`${method} ${path}`)}\n`)
    .join('');

export const rolesPage = (): string =>
  [
    pageTitle('Roles', 'the table of operations'),
    '[Tokens](../guides/tokens.md) explains how to give them out. Reads are open unless `access.readsNeedToken` is set.\n',
    table(
      ['role', 'may'],
      ROLES.map((role) => [code(role), ROLE_MEANINGS[role]]),
    ),
    matrix(),
    'What needs no token is open to every role. For `use` and `join`, a scope also covers the topics for which its applications have\n[a grant](../guides/applications.md#grants). Some answers [show more](../guides/backlogs.md#who-may-see-what) to those who may read a topic.\n',
    '## HTTP\n',
    'The plans of adding or adopting servers need as much as the change itself, because they make a node log in at a server that the\ncaller names.\n',
    byPermission(httpOperations()),
    'An operator without a scope has `operate` in the whole tier. One with a scope has only these operations, for its broker groups\nand without `unsafe`:\n',
    groupOperatorOperations(),
    '## Sentinel\n',
    'Here `operate` needs a token without a scope.\n',
    byPermission(
      Object.entries(SENTINEL_OPERATIONS).map(([name, permission]) => [
        name.replace('|', ' ').toUpperCase(),
        permission,
      ]),
    ),
    '## RocketMQ\n',
    'These apply to the accounts of `rocketmq.signatures`, for the callers that its `requiredFor` lists. Other requests need no account.\nAn election that designates a master needs `operate`, and\n`shareRates` needs `register` if it names a broker. Unless brokers have to sign, `registerTopicInNamesrv` needs `operate`\nif it does not come from the host of a registered broker.\n',
    byPermission(Object.entries(ROCKETMQ_OPERATIONS)),
  ].join('\n');
