/** The manual's page of configuration keys, made from the schema that validates a node's file. */
import { z } from 'zod';
import { configurationSchema } from '../../src/main/config-schema.ts';
import { code, numberText, pageTitle, table } from './markdown.ts';

/** The part of JSON Schema that the page reads. A `title` names a type of ours, such as `secret`. */
type Shape = {
  readonly type?: string;
  readonly title?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly implied?: unknown;
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxItems?: number;
  readonly items?: Shape;
  readonly anyOf?: readonly Shape[];
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly required?: readonly string[];
};

type Setting = {
  /** Such as `nodes[].peer`. */
  readonly key: string;
  readonly type: string;
  readonly fallback: string;
  readonly meaning: string;
};

const INTRODUCTION = `A node reads one YAML file at its start: \`pollux serve --config FILE\`. Unknown keys are refused, and relative paths are
relative to the file. [site.example.yaml](../../deploy/site.example.yaml) is a complete example.
[Configuration](../guides/configuration.md) says how to check a file, and which settings must be the same on all nodes.

- A **secret** is never written into the file. Write \`{ file: PATH }\` or \`{ environment: VARIABLE }\`.
- A **name** consists of letters, digits, dots, underscores and hyphens.
- An **address range** is a network such as \`10.1.0.0/16\`, or a single address.
- \`[]\` in a key stands for each item of a list. A **required** key is needed only if its section is present.
`;

/** JSON Schema writes a section that may be null as a choice between the section and null. */
const withoutNull = (shape: Shape): Shape =>
  shape.anyOf?.[1]?.type === 'null' ? { ...shape.anyOf[0], ...shape } : shape;

function rangeText({ minimum = 0, maximum = Number.MAX_SAFE_INTEGER }: Shape): string {
  return maximum === Number.MAX_SAFE_INTEGER
    ? `at least ${numberText(minimum)}`
    : `${numberText(minimum)} to ${numberText(maximum)}`;
}

function typeText(shape: Shape): string {
  const { title, type = '', items = {}, maxItems } = shape;
  if (title !== undefined) return title;
  if (shape.enum !== undefined) return shape.enum.map(code).join(', ');
  if (type === 'integer' || type === 'number') return `${type}, ${rangeText(shape)}`;
  if (type !== 'array') return type === 'object' ? 'section' : type;
  return `list of ${maxItems === undefined ? '' : `up to ${numberText(maxItems)} `}${typeText(items)}s`;
}

function fallbackText({ default: filledIn, implied, type }: Shape, isRequired: boolean): string {
  const value = filledIn ?? implied;
  if (isRequired) return 'required';
  if (value === undefined || type === 'object') return '';
  return code(typeof value === 'string' ? value : JSON.stringify(value));
}

function settingsOf({ properties = {}, required = [] }: Shape, prefix: string): Setting[] {
  return Object.entries(properties).flatMap(([name, nullable]) => {
    const shape = withoutNull(nullable);
    const key = `${prefix}${name}`;
    const fallback = fallbackText(shape, required.includes(name));
    return [
      { key, type: typeText(shape), fallback, meaning: shape.description ?? '' },
      ...(shape.items === undefined ? settingsOf(shape, `${key}.`) : settingsOf(shape.items, `${key}[].`)),
    ];
  });
}

/** Every key in the schema's order, each section before its keys. */
export const allSettings = (): Setting[] =>
  settingsOf(z.toJSONSchema(configurationSchema, { io: 'input' }) as Shape, '');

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
