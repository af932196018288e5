/** The manual's page of configuration keys, made from the schema that validates a node's file. */
import { configurationSchema } from '../../src/main/config-schema.ts';
import { code, pageTitle, table } from './markdown.ts';
import { type Setting, settingsOf } from './schema-settings.ts';

const INTRODUCTION = `A node reads one YAML file at its start: \`pollux serve --config FILE\`. Unknown keys are refused, and relative paths are
relative to the file. [site.example.yaml](../../deploy/site.example.yaml) is a complete example.
[Configuration](../guides/configuration.md) says how to check a file, and which settings must be the same on all nodes.

- A **secret** is never written into the file. Write \`{ file: PATH }\` or \`{ environment: VARIABLE }\`.
- A **name** consists of letters, digits, dots, underscores and hyphens.
- An **address range** is a network such as \`10.1.0.0/16\`, or a single address.
- \`[]\` in a key stands for each item of a list. A **required** key is needed only if its section is present.
`;

export const allSettings = (): Setting[] => settingsOf(configurationSchema);

const tableOf = (settings: readonly Setting[]): string =>
  table(
    ['key', 'type', 'default', 'meaning'],
    settings.map(({ key, type, fallback, meaning }) => [code(key), type, fallback, meaning]),
  );

export function configurationPage(): string {
  const settings = allSettings();
  const topKeyOf = ({ key }: Setting): string => key.replace(/[.[].*/, '');
  const top = settings.filter((setting) => setting.key === topKeyOf(setting));
  const sections = top.flatMap((section) => {
    const inner = settings.filter((setting) => setting !== section && topKeyOf(setting) === section.key);
    return inner.length === 0 ? [] : [`## ${section.key}\n`, tableOf(inner)];
  });
  const title = pageTitle('Configuration keys', 'the schema of the configuration');
  return [title, INTRODUCTION, '## Top level\n', tableOf(top), ...sections].join('\n');
}
