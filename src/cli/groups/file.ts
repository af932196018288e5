/** Reads the file that declares a cluster's broker groups. Its keys are the options of `pollux group add`. */
import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { groupChangeSchema, replicaDeclarationSchema } from '../../contract/groups.ts';
import { nameSchema } from '../../contract/scalars.ts';
import { messageOf } from '../../core/primitives/error-message.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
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

function fileSchema(directory: string) {
  const file = z
    .string()
    .transform((path) => resolve(directory, path))
    .exactOptional();
  const access = z.strictObject({
    passwordFile: file,
    adminUser: z.string().exactOptional(),
    adminPasswordFile: file,
    tls: z.boolean().exactOptional(),
    tlsCaFile: file,
    tlsCertificateFile: file,
    tlsKeyFile: file,
    tlsServerName: z.string().exactOptional(),
  });
  const group = z
    .strictObject({
      ...groupChangeSchema.shape,
      servers: z.array(serverSchema).min(1),
      use: z.enum(USE_NAMES).optional(),
      kind: z.enum(['redis', 'http']).optional(),
      redis: redisSchema.optional(),
      access: access.optional(),
    })
    .refine(({ kind, redis }) => kind !== 'http' || redis === undefined, {
      path: ['redis'],
      error: 'is only for Redis servers',
    });
  return z.strictObject({ cluster: nameSchema.optional(), groups: z.record(nameSchema, group) });
}

type Written = z.output<ReturnType<typeof fileSchema>>;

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
  const file = checkSettings(fileSchema(dirname(path)), yaml.value.content ?? {});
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
