/**
 * Who may import whom. Every folder of `mayImport` lists everything that it may import; whatever is not listed is
 * forbidden, npm packages and node built-ins included, and so are type imports. A folder that is not listed is
 * forbidden altogether. test/imports/ proves that each of these rules fires.
 */
const node = Symbol('node built-ins');
const npm = (...names) => names.map((name) => `(^|/)node_modules/(@types/)?${name}/`);
const core = (...folders) => folders.map((folder) => `^src/core/${folder}/`);
const governance = (...folders) => folders.map((folder) => `^src/governance/${folder}/`);

/** The pure code that listeners and platform may lean on. Consensus and its rules are reached by the node's ports. */
const edge = core(
  'primitives',
  'access',
  'alerts',
  'streams',
  'broker-config',
  'state',
  'detection',
  'routing',
  'promotion',
  'leader',
  'node',
);

const inbound = '^src/net/inbound/';
const turns = '^src/platform/turns';
const outbound = '^src/net/outbound/';

const mayImport = {
  'src/core/primitives': npm('@exodus/bytes'),
  'src/core/access': core('primitives'),
  'src/core/alerts': core('primitives'),
  'src/core/raft': core('primitives'),
  'src/core/streams': core('primitives'),
  'src/core/broker-config': [...core('primitives'), ...npm('@exodus/bytes')],
  'src/core/state': [...core('primitives', 'access', 'streams', 'broker-config'), ...npm('zod')],
  'src/core/detection': [...core('primitives', 'state'), ...npm('zod')],
  'src/core/routing': core('primitives', 'streams', 'state'),
  'src/governance/applications': [
    ...core('primitives', 'access', 'alerts', 'streams', 'state', 'routing', 'leader'),
    ...governance('topics'),
    '^src/contract/',
    ...npm('zod'),
  ],
  'src/governance/paging': [...core('primitives', 'alerts', 'state'), ...npm('zod')],
  'src/governance/readiness': [
    ...core('primitives', 'alerts', 'broker-config', 'state'),
    ...governance('topics', 'brokers'),
    '^src/rocketmq/(wire|client)/',
    node,
  ],
  'src/governance/topics': [
    ...core('primitives', 'access', 'alerts', 'streams', 'broker-config', 'state', 'routing', 'leader'),
    '^src/contract/',
    ...npm('zod'),
  ],
  'src/core/promotion': [...core('primitives', 'state', 'detection'), ...npm('zod')],
  'src/core/sessions': core('primitives', 'streams', 'state', 'routing', 'leader'),
  'src/core/leader': [
    ...core('primitives', 'alerts', 'streams', 'state', 'detection', 'promotion'),
    ...npm('zod'),
  ],
  'src/core/failover/redis': core('primitives', 'alerts', 'state', 'detection', 'promotion', 'leader'),
  'src/core/failover/rocketmq': core('primitives', 'alerts', 'broker-config', 'state', 'detection', 'leader'),
  'src/core/site-moves': core('primitives', 'alerts', 'state', 'leader', 'failover/redis'),
  'src/core/rotations': core('primitives', 'alerts', 'state', 'leader', 'failover/redis', 'site-moves'),
  'src/core/what-if': core(
    'primitives',
    'state',
    'detection',
    'promotion',
    'leader',
    'failover/redis',
    'failover/rocketmq',
  ),
  'src/core/node': core(
    'primitives',
    'alerts',
    'state',
    'detection',
    'promotion',
    'leader',
    'failover/redis',
    'failover/rocketmq',
    'site-moves',
    'rotations',
    'streams',
    'sessions',
    'what-if',
    'raft',
  ),
  'src/core/adoption': core('primitives', 'state', 'promotion', 'leader', 'failover/redis', 'node'),
  'src/contract': [...core('primitives', 'access', 'alerts', 'streams'), ...npm('zod')],
  'src/reports': [...core('primitives'), '^src/contract/'],
  'src/net/inbound': [...core('primitives', 'access', 'routing'), node],
  'src/net/outbound': [...core('primitives'), ...npm('undici'), node],
  'src/governance/brokers': [
    inbound,
    ...edge,
    ...governance('topics'),
    '^src/contract/routes',
    '^src/redis/',
    '^src/rocketmq/(wire|client)/',
    ...npm('p-limit', 'uuid', 'zod', '@platformatic'),
    node,
  ],
  'src/gateway': [
    outbound,
    ...core('primitives', 'access', 'streams'),
    '^src/(sdk|contract)/',
    '^src/http/(refusals|browsers)',
    '^src/net/inbound/(handshaker|plain-http)',
    ...npm('fastify', 'p-limit', 'prom-client', 'uuid', 'zod'),
    node,
  ],
  'src/archive': [
    ...core('primitives'),
    '^src/core/state/applications/bounds',
    '^src/governance/topics/flows/losses',
    '^src/(sdk|contract)/',
    '^src/governance/brokers/(kafka/client/(library|records)|rocketmq/own-property)',
    '^src/platform/(disk-log/durable-names|engine-flags)',
    ...npm('@duckdb', '@aws-sdk', 'p-limit', 'zod'),
    node,
  ],
  'src/yaml': [...core('primitives'), ...npm('fastest-levenshtein', 'yaml', 'zod')],
  'src/backup': [
    ...core('primitives', 'state', 'node'),
    '^src/core/raft/(types|quorum)',
    '^src/contract/backup',
    '^src/platform/disk-log/durable-names',
    ...npm('zod'),
    node,
  ],
  'src/http': [
    '^src/reports/',
    '^src/backup/',
    '^src/governance/worker/governance-port',
    inbound,
    turns,
    ...edge,
    ...core('adoption', 'failover/rocketmq', 'sessions', 'what-if'),
    ...governance('topics', 'applications', 'paging'),
    '^src/core/site-moves/set-redirects',
    '^src/contract/',
    ...npm('fastify', 'zod'),
    node,
  ],
  'src/heartbeat': edge,
  'src/sentinel': [inbound, turns, ...edge, ...core('adoption'), ...npm('zod'), node],
  'src/redis': [outbound, ...edge, ...core('adoption'), ...npm('ioredis', 'zod', 'p-limit'), node],
  'src/rocketmq/wire': [...core('primitives'), ...npm('zod'), node],
  'src/rocketmq/listener': [inbound, ...edge, ...core('failover/rocketmq'), '^src/rocketmq/wire/', node],
  'src/rocketmq/client': [outbound, inbound, ...edge, '^src/rocketmq/wire/', node],
  'src/governance/worker': [
    inbound,
    outbound,
    '^src/contract/what-if',
    ...edge,
    ...governance('topics', 'applications', 'paging', 'readiness', 'brokers'),
    '^src/redis/',
    '^src/rocketmq/(wire|client)/',
    '^src/reports/',
    ...npm('birpc', 'p-limit', 'uuid', 'zod', '@platformatic'),
    node,
  ],
  'src/platform': [
    outbound,
    inbound,
    ...edge,
    '^src/core/raft/types',
    ...npm('classic-level', 'crc-32', 'pino', 'prom-client', 'zod'),
    node,
  ],
  // The npm package `node` stands for the types of Node, which the declarations refer to.
  'src/sdk': [
    outbound,
    ...core('primitives', 'access', 'streams'),
    '^src/contract/',
    '^src/governance/brokers/(kafka|streams)/client/',
    '^src/governance/brokers/rocketmq/own-property',
    ...npm(
      'ioredis',
      'node',
      'p-limit',
      'uuid',
      '@opentelemetry',
      '@standard-schema',
      '@platformatic',
      'rocketmq-client-nodejs',
    ),
    node,
  ],
  'src/cli': [
    '^src/reports/',
    outbound,
    ...core('primitives', 'access', 'alerts', 'streams', 'broker-config'),
    '^src/contract/',
    '^src/sdk/(admin-client|older-node|request-lines)',
    '^src/archive/',
    '^src/core/promotion/write-rule',
    '^src/redis/template-lines',
    '^src/backup/',
    '^src/yaml/',
    ...npm('commander', 'string-width', 'picocolors', 'yaml', 'zod', '@peculiar', 'reflect-metadata'),
    node,
  ],
  'src/console': [
    '^src/reports/(content|details|forecast|message-life|places)',
    '^src/sdk/request-lines',
    ...core('primitives', 'access', 'alerts'),
    '^src/contract/',
    ...npm('preact', '@preact', 'uplot'),
  ],
  'src/main': ['^src/', ...npm('commander', 'pino', 'zod'), node],
};

/**
 * The folders of `core` that build answers infer their types from the contract. The others may not: the contract imports
 * them, or their types are stored, and a stored form must be free to differ from the HTTP interface.
 */
const withoutContract =
  /^src\/core\/(primitives|access|alerts|streams|broker-config|raft|state|detection|promotion)$/;
for (const [folder, allowed] of Object.entries(mayImport)) {
  if (folder.startsWith('src/core/') && !withoutContract.test(folder)) allowed.push('^src/contract/');
}

const folders = Object.keys(mayImport);

const folderRules = Object.entries(mayImport).map(([folder, allowed]) => ({
  name: `${folder.replace('src/', '').replaceAll('/', '-')}-imports`,
  comment: `${folder} may import only what .dependency-cruiser.mjs lists for it.`,
  severity: 'error',
  from: { path: `^${folder}/` },
  to: {
    pathNot: [`^${folder}/`, ...allowed.filter((entry) => entry !== node)],
    ...(allowed.includes(node) ? { dependencyTypesNot: ['core'] } : {}),
  },
}));

export default {
  forbidden: [
    ...folderRules,
    {
      name: 'main-is-imported-by-none',
      comment: 'src/main is wiring: what others need of it belongs into another folder.',
      severity: 'error',
      from: { pathNot: '^src/main/' },
      to: { path: '^src/main/' },
    },
    {
      name: 'core-imports-only-types-of-contract',
      comment: 'Only the listener parses HTTP requests, so core needs no schema of the contract at run time.',
      severity: 'error',
      from: { path: '^src/(core|governance/(topics|applications))/' },
      to: { path: '^src/contract/', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'earlier-releases-are-confined',
      comment:
        'Only the replay of old logs and the restore of old backups may know what earlier releases did.',
      severity: 'error',
      from: { pathNot: '^src/(core/state|backup)/' },
      to: { path: '^src/core/state/earlier/' },
    },
    {
      name: 'no-cycles',
      comment: 'Two files that import each other are one file, or lack a third.',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    {
      name: 'no-unlisted-folders',
      comment: 'A new folder gets a line in .dependency-cruiser.mjs first.',
      severity: 'error',
      from: { path: '^src/', pathNot: folders.map((folder) => `^${folder}/`) },
      to: {},
    },
    {
      name: 'no-unlisted-loners',
      comment: 'As above, for a file that neither imports nor is imported.',
      severity: 'error',
      from: { orphan: true, path: '^src/', pathNot: folders.map((folder) => `^${folder}/`) },
      to: {},
    },
    {
      name: 'nothing-unresolvable',
      comment: 'An import that cannot be found cannot be judged.',
      severity: 'error',
      from: {},
      to: { couldNotResolve: true },
    },
  ],
  options: {
    // Without it, type imports vanish before anybody looks at them.
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    // Some packages have no `main`.
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'node', 'default'] },
    doNotFollow: { path: 'node_modules' },
  },
};
