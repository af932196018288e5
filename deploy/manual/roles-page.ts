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
import { code, pageTitle, table } from './markdown.ts';

type Operation = readonly [name: string, permission: Permission];

const ALL_PERMISSIONS = Object.keys(PERMISSIONS) as Permission[];
const WITHOUT_TOKEN = { always: 'yes', whileReadsAreOpen: 'if reads are open', never: '' } as const;

function cell(role: Role, permission: Permission): string {
  const { roles, isScoped } = PERMISSIONS[permission];
  if (!roles.includes(role)) return '';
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

export const rolesPage = (): string =>
  [
    pageTitle('Roles', 'the table of operations'),
    '[Tokens](../guides/tokens.md) explains how to give them out. Reads are open unless `access.readsNeedToken` is set.\n',
    table(
      ['role', 'may'],
      ROLES.map((role) => [code(role), ROLE_MEANINGS[role]]),
    ),
    matrix(),
    '## HTTP\n',
    'The plans of adding or adopting servers need as much as the change itself, because they make a node log in at a server that the\ncaller names.\n',
    byPermission(httpOperations()),
    '## Sentinel\n',
    byPermission(
      Object.entries(SENTINEL_OPERATIONS).map(([name, permission]) => [
        name.replace('|', ' ').toUpperCase(),
        permission,
      ]),
    ),
    '## RocketMQ\n',
    'These apply to the accounts of `rocketmq.signatures`. An election that designates a master needs `operate`.\n',
    byPermission(Object.entries(ROCKETMQ_OPERATIONS)),
  ].join('\n');
