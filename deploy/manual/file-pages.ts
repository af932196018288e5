/** The manual's pages on the files of `pollux apply` and `pollux group apply`, made from the schemas that validate them. */
import { groupsFileSchema } from '../../src/cli/groups/file.ts';
import { REDIS_SETTING_FORMS } from '../../src/cli/groups/redis-settings.ts';
import { applicationFileSchema } from '../../src/contract/application-file.ts';
import { code, pageTitle, table } from './markdown.ts';
import { type Setting, settingsOf } from './schema-settings.ts';

const NOTATION = `- A **section** has fixed keys, and unknown keys are refused. A **required** key is needed only if its section is present.
- A **map** has keys that you choose. \`NAME\` in the tables stands for each of them.`;

const APPLICATION_INTRODUCTION = `\`pollux apply FILE\` reads a YAML file that declares one application. [Applications](../guides/applications.md) says what an
apply does, and [application.yaml](../../deploy/examples/application.yaml) is an example.
[Kinds of broker](broker-kinds.md) says which features work on Redis Streams, RocketMQ and Kafka.

${NOTATION}
- A **duration** has a unit, as in \`500ms\`, \`90s\`, \`5m\` or \`2h\`. So has a **size**, as in \`512MiB\`.
`;

/** The text that opens the section of a top-level key, if its table needs one. */
const APPLICATION_NOTES: Readonly<Record<string, string>> = {
  bounds: `The section \`bounds\` of a topic or a consumer group has the same keys. \`off\` switches an alert off.
[Backlogs](../guides/backlogs.md) lists the alerts, and the default bounds of each class.`,
  topics: `If the file omits \`permission\`, \`order\`, \`near\` or \`attributes\`, an existing topic keeps its value. Every other omitted
setting returns to its default.`,
  service: `[Services](../guides/services.md) explains the rules, and gives the default bounds of each class.`,
  environments: `An environment overrides the rest of the file key by key, but \`queues\` and lists are replaced as a whole. Its \`bounds\`,
\`topics\`, \`consumerGroups\` and \`service\` have the keys that are listed above.`,
};

/** The keys that the page lists in another section, as its notes say. */
const LISTED_ELSEWHERE = /(?<!^service)\.bounds\.|^environments\.NAME\.(topics|consumerGroups|service)\./;

const GROUPS_INTRODUCTION = `\`pollux group apply FILE\` reads a YAML file that declares the broker groups of one cluster.
[Manage Redis servers](../guides/manage-redis.md) says what an apply does, and [groups.yaml](../../deploy/examples/groups.yaml) is an example.

${NOTATION}
- The defaults apply to a new group. In a running group, a setting that the file omits stays as it is.
- Relative paths begin at the folder of the file.
`;

export const applicationSettings = (): Setting[] => settingsOf(applicationFileSchema);
export const groupsSettings = (): Setting[] => settingsOf(groupsFileSchema('.'));

const tableOf = (settings: readonly Setting[]): string =>
  table(
    ['key', 'type', 'meaning'],
    settings.map(({ key, type, fallback, meaning }) => [
      code(key),
      type,
      fallback === 'required' ? `**Required.** ${meaning}` : meaning,
    ]),
  );

export function applicationFilePage(): string {
  const settings = applicationSettings().filter(({ key }) => !LISTED_ELSEWHERE.test(key));
  const top = settings.filter(({ key }) => !key.includes('.'));
  const sections = top.flatMap((section) => {
    const inner = settings.filter(({ key }) => key.startsWith(`${section.key}.`));
    if (inner.length === 0) return [];
    const note = APPLICATION_NOTES[section.key];
    return [`## ${section.key}`, note === undefined ? '' : `${note}\n`, tableOf(inner)];
  });
  const title = pageTitle("The application's file", 'the schema of the file');
  return [title, APPLICATION_INTRODUCTION, '## Top level\n', tableOf(top), ...sections].join('\n');
}

export const groupsFilePage = (): string =>
  [
    pageTitle('The groups file', 'the schema of the file'),
    GROUPS_INTRODUCTION,
    '## Keys\n',
    tableOf(groupsSettings()),
    '## Redis settings',
    'The map `redis` takes the following settings, which mean what they mean in `redis.conf`. Change other settings with `pollux group align --set`.\n',
    table(
      ['setting', 'value'],
      Object.entries(REDIS_SETTING_FORMS).map(([name, { expected }]) => [code(name), expected]),
    ),
  ].join('\n');
