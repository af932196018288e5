/** The `package.json` of `pollux-client`. Every version in it comes from the project's own `package.json`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';

/** Each entry has the file `NAME.js`, which is built from `src/MODULE.ts`. */
export const ENTRIES = [
  { path: '.', name: 'index', module: 'sdk/index' },
  { path: './admin', name: 'admin', module: 'sdk/admin-client' },
  { path: './contract', name: 'contract', module: 'contract/index' },
] as const;

/** These stay packages of their own, which `npm audit` sees, and whose types the declarations can name. */
export const OWN_DEPENDENCIES = ['@standard-schema/spec', 'ioredis', 'zod'];

/** Only TypeScript needs the first, and only topics on RocketMQ need the second, which has native code. */
const OPTIONAL_PEERS = ['@types/node', 'rocketmq-client-nodejs'];

const versionsSchema = z.record(z.string(), z.string());
const projectSchema = z.object({
  version: z.string(),
  license: z.string(),
  private: z.boolean(),
  engines: versionsSchema,
  dependencies: versionsSchema,
  peerDependencies: versionsSchema,
});

const typesOf = (module: string): string => `./types/${module}.d.ts`;

export function manifestOf(root: string): object {
  const project = projectSchema.parse(JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')));
  const { dependencies, peerDependencies, ...shared } = project;
  const versionsOf = (names: readonly string[]) =>
    versionsSchema.parse(
      Object.fromEntries(names.map((name) => [name, dependencies[name] ?? peerDependencies[name]])),
    );
  const [main, ...others] = ENTRIES;
  const exported = ENTRIES.map(({ path, name, module }) => [
    path,
    { types: typesOf(module), default: `./${name}.js` },
  ]);
  return {
    name: 'pollux-client',
    description: "pollux's SDK for applications: send and consume on Redis Streams, Kafka and RocketMQ",
    ...shared,
    type: 'commonjs',
    exports: { ...Object.fromEntries(exported), './package.json': './package.json' },
    // TypeScript with `module: commonjs` ignores `exports`, and reads these three fields instead.
    main: `./${main.name}.js`,
    types: typesOf(main.module),
    typesVersions: { '*': Object.fromEntries(others.map(({ name, module }) => [name, [typesOf(module)]])) },
    dependencies: versionsOf(OWN_DEPENDENCIES),
    peerDependencies: versionsOf(OPTIONAL_PEERS),
    peerDependenciesMeta: Object.fromEntries(OPTIONAL_PEERS.map((name) => [name, { optional: true }])),
  };
}
