/** Reads the file that declares a cluster's broker groups. Its keys are the options of `pollux group add`. */
import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { groupChangeSchema, replicaDeclarationSchema } from '../../contract/groups.ts';
import { nameSchema } from '../../contract/scalars.ts';
import { messageOf } from '../../core/primitives/error-message.ts';
import { GROUP_DEFAULTS, LIMITS } from '../../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { decodeText } from '../../core/primitives/saved-text.ts';
import { checkSettings, suggestion } from '../../yaml/mistakes.ts';
import { parseSettingsText } from '../../yaml/settings-text.ts';
import { mistakeLines, readDeclaration, SUSPECTS, warningsIn } from '../declaration-file.ts';
import { USE_NAMES, USES } from '../group-settings.ts';
import { readReplica } from '../option-values.ts';
import { lineList } from '../terminal.ts';
import { REDIS_SETTING_FORMS } from './redis-settings.ts';

const serverSchema = z
  .string({ error: 'a text such as 10.1.0.7:6379@idc-a' })
  .transform((text, context) => {
    try {
      return readReplica(text);
    } catch (error) {
      context.addIssue(messageOf(error));
      return z.NEVER;
    }
  })
  .refine((server) => replicaDeclarationSchema.safeParse(server).success, {
    error: 'a server as [ID=]HOST:PORT@SITE',
  });

/**
 * Converts a YAML value to the string that Redis expects. YAML parses `100` as a number and `true` as a
 * boolean, which Redis spells `yes`.
 */
const redisValueSchema = z.union(
  [
    z
      .string()
      .max(LIMITS.serverSettingCharacters)
      .transform((text) => text.trim().replaceAll(/\s+/g, ' ')),
    z.number().transform(String),
    z.boolean().transform((isOn) => (isOn ? 'yes' : 'no')),
  ],
  { error: 'a value as in redis.conf' },
);

const redisSchema = z.record(z.string(), redisValueSchema).superRefine((settings, context) => {
  const known = Object.keys(REDIS_SETTING_FORMS);
  const entries = Object.entries(settings);
  if (entries.length > LIMITS.serverSettingsAtOnce)
    return context.addIssue(`at most ${LIMITS.serverSettingsAtOnce} settings`);
  for (const [name, value] of entries) {
    const form = known.includes(name) ? REDIS_SETTING_FORMS[name] : undefined;
    if (form !== undefined && form.canonical(value) !== null) continue;
    const message = form
      ? `has to be ${form.expected}`
      : `is no Redis setting that a file can state${suggestion(name, known) || "; use 'pollux group align --set'"}`;
    context.addIssue({ code: 'custom', path: [name], message });
  }
});

function accessSchema(directory: string) {
  const file = z
    .string()
    .transform((path) => resolve(directory, path))
    .exactOptional();
  return z.strictObject({
    passwordFile: file.describe('The file with the password of the Redis user `default`.'),
    adminUser: z
      .string()
      .exactOptional()
      .describe('The Redis user with which pollux prepares a server, if that user is not `default`.'),
    adminPasswordFile: file.describe('The file with the password of `adminUser`.'),
    tls: z
      .boolean()
      .exactOptional()
      .describe(
        'Whether the nodes connect with TLS. By default they do if they have the setting `redis.tls`, or if another TLS key is given here.',
      ),
    tlsCaFile: file.describe("The PEM file with the authorities that have signed the servers' certificates."),
    tlsCertificateFile: file.describe('The PEM file with the client certificate that the nodes present.'),
    tlsKeyFile: file.describe('The file with the private key of the client certificate.'),
    tlsServerName: z
      .string()
      .exactOptional()
      .describe("The name in the servers' certificates. The default is the host of each server's address."),
  });
}

const changeable = groupChangeSchema.shape;

/** The settings that an apply can change in a running group. The manual is generated from their descriptions. */
const settingsShape = {
  ...changeable,
  policy: changeable.policy.describe(
    `How many slaves, and in which IDCs, must hold a write before it is acknowledged. The default is \`${GROUP_DEFAULTS.policy}\`.`,
  ),
  onShortage: changeable.onShortage.describe(
    `When too few slaves are left for the policy, \`block\` stops acknowledging writes, and \`degrade\` continues with the slaves that remain. The default is \`${GROUP_DEFAULTS.onShortage}\`.`,
  ),
  timeFenceSeconds: changeable.timeFenceSeconds.describe(
    `A master that has too few responding slaves for this many seconds refuses all writes. 0 turns the time fence off. The default is ${GROUP_DEFAULTS.timeFenceSeconds}.`,
  ),
  detectionMs: changeable.detectionMs.describe(
    `How long a master may be silent before it is suspected to be down. With the default of ${GROUP_DEFAULTS.detectionMs}, pollux waits less for a dead host, and longer for a busy master.`,
  ),
  patienceMs: changeable.patienceMs.describe(
    'The busy timeout: how long a reachable master may be busy or unable to serve before it is suspected. The default is 5000, but a busy master gets `detectionMs` if you have changed that key.',
  ),
  cooldownMs: changeable.cooldownMs.describe(
    `For this long after an automatic failover, a master that merely stops answering is replaced only after 5 to 20 s. 0 turns the cool-down off. The default is ${GROUP_DEFAULTS.cooldownMs}.`,
  ),
  usersIn: changeable.usersIn.describe(
    "Which configuration files declare the servers' ACL users. Servers with an `aclfile`, or with `requirepass` alone, do not need this key.",
  ),
  owner: changeable.owner.describe('The team or person that is responsible for the group.'),
  labels: changeable.labels.describe(
    'Labels of your choice, by which commands can select groups. They replace all labels that the group has.',
  ),
};

/** Relative paths in the file are resolved against `directory`. */
export function groupsFileSchema(directory: string) {
  const group = z
    .strictObject({
      servers: z
        .array(serverSchema)
        .min(1)
        .describe(
          'All servers of the group, the master included. Each is written as `[ID=]HOST:PORT@SITE`, optionally followed by `,priority=N`, `,replication=HOST:PORT` and `,announced=HOST:PORT`.',
        ),
      kind: z
        .enum(['redis', 'http'])
        .optional()
        .describe(
          'Whether the servers are Redis servers (`redis`, the default), or brokers that send heartbeats (`http`).',
        ),
      use: z
        .enum(USE_NAMES)
        .optional()
        .describe(
          'A preset for `policy`, `onShortage` and `timeFenceSeconds`, which those keys override. A `queue` stops taking writes rather than lose one, and a `cache` loses the newest writes rather than stop.',
        ),
      ...settingsShape,
      redis: redisSchema
        .optional()
        .describe('The settings of `redis.conf` that all servers of the group get.'),
      access: accessSchema(directory)
        .optional()
        .describe(
          'How the nodes log in at the servers. This section is read only when the group is first declared.',
        ),
    })
    .refine(({ kind, redis }) => kind !== 'http' || redis === undefined, {
      path: ['redis'],
      error: 'is only for Redis servers',
    });
  return z.strictObject({
    cluster: nameSchema
      .optional()
      .describe('The cluster that the groups belong to. The default is the value of `--cluster`.'),
    groups: z.record(nameSchema, group).describe('The broker groups, by name.'),
  });
}

type Written = z.output<ReturnType<typeof groupsFileSchema>>;

const declared = ([name, { servers, use, kind, redis = {}, access = {}, ...fields }]: [
  string,
  Written['groups'][string],
]) => ({ name, servers, kind, redis, access, fields: { ...(use && USES[use]), ...fields } });
export type DeclaredGroup = ReturnType<typeof declared>;

type GroupsFile = {
  readonly cluster: string | undefined;
  readonly groups: readonly DeclaredGroup[];
  readonly warnings: readonly string[];
};

export async function readGroupsFile(path: string): Promise<Result<GroupsFile>> {
  const [fileName, bytes] = await readDeclaration(path, 'a file of broker groups');
  const yaml = parseSettingsText(decodeText(bytes), 'file of broker groups', SUSPECTS);
  if (!yaml.ok)
    return refused('invalidRequest', lineList([`${fileName} cannot be read: ${yaml.refusal.message}`]));
  const file = checkSettings(groupsFileSchema(dirname(path)), yaml.value.content ?? {});
  if (file.ok)
    return accepted({
      cluster: file.value.cluster,
      groups: Object.entries(file.value.groups).map(declared),
      warnings: warningsIn(fileName, yaml.value),
    });
  return refused(
    'invalidRequest',
    lineList([
      `${fileName} is not a valid file of broker groups; nothing was changed`,
      ...mistakeLines(fileName, yaml.value, file.mistakes),
    ]),
  );
}
