/** Lists the keys of a YAML file with their types and descriptions, from the schema that validates the file. */
import { z } from 'zod';
import { code, numberText } from './markdown.ts';

/** The part of JSON Schema that the pages read. A `title` names a type of ours, such as `secret`. */
type Shape = {
  readonly type?: string | readonly string[];
  readonly title?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly implied?: unknown;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly minimum?: number;
  readonly exclusiveMinimum?: number;
  readonly maximum?: number;
  readonly maxItems?: number;
  readonly items?: Shape;
  readonly anyOf?: readonly Shape[];
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly additionalProperties?: Shape | false;
  readonly required?: readonly string[];
};

export type Setting = {
  /** The path of the key, such as `nodes[].peer` or `topics.NAME.order`. */
  readonly key: string;
  readonly type: string;
  /** The default value, the word `required`, or an empty text. */
  readonly fallback: string;
  readonly meaning: string;
};

/** The forms that a value can take. Null is left out, because it only stands for an empty section. */
const formsOf = (shape: Shape): Shape[] =>
  shape.anyOf === undefined ? [shape] : shape.anyOf.filter(({ type }) => type !== 'null').flatMap(formsOf);

function rangeText({ minimum = 0, exclusiveMinimum, maximum = Number.MAX_SAFE_INTEGER }: Shape): string {
  const hasMaximum = maximum !== Number.MAX_SAFE_INTEGER;
  if (exclusiveMinimum !== undefined)
    return `above ${numberText(exclusiveMinimum)}${hasMaximum ? ` and up to ${numberText(maximum)}` : ''}`;
  return hasMaximum ? `${numberText(minimum)} to ${numberText(maximum)}` : `at least ${numberText(minimum)}`;
}

function formText(form: Shape): string {
  const { title, type = '', items = {}, maxItems } = form;
  if (title !== undefined) return title;
  if (form.const !== undefined) return code(String(form.const));
  // The only choice that is no text is `false`, which YAML 1.1 makes of `off`.
  if (form.enum !== undefined)
    return form.enum
      .filter((choice) => typeof choice === 'string')
      .map(code)
      .join(', ');
  if (type === 'integer' || type === 'number') return `${type}, ${rangeText(form)}`;
  if (type === 'object') return form.additionalProperties ? 'map' : 'section';
  if (type !== 'array') return [type].flat().join(' or ');
  return `list of ${maxItems === undefined ? '' : `up to ${numberText(maxItems)} `}${typeText(items)}s`;
}

const typeText = (shape: Shape): string => shape.title ?? formsOf(shape).map(formText).join(' or ');

function fallbackText({ default: filledIn, implied, type }: Shape, isRequired: boolean): string {
  const value = filledIn ?? implied;
  if (isRequired) return 'required';
  if (value === undefined || type === 'object') return '';
  return code(typeof value === 'string' ? value : JSON.stringify(value));
}

/** The keys inside the value at `path`, at any depth. */
function settingsIn(shape: Shape, path: string): Setting[] {
  // The page of the configuration explains the keys of a secret once, in its introduction.
  if (shape.title === 'secret') return [];
  return formsOf(shape).flatMap(({ items, additionalProperties, properties = {}, required = [] }) => {
    if (items !== undefined) return settingsIn(items, `${path}[]`);
    if (additionalProperties) return settingsIn(additionalProperties, `${path}.NAME`);
    return Object.entries(properties).flatMap(([name, value]) => {
      const key = path === '' ? name : `${path}.${name}`;
      // A section that may be null has its description and its default either on the choice or on its first form.
      const described = { ...formsOf(value)[0], ...value };
      const fallback = fallbackText(described, required.includes(name));
      return [
        { key, type: typeText(value), fallback, meaning: described.description ?? '' },
        ...settingsIn(value, key),
      ];
    });
  });
}

/** Every key in the schema's order, each section before its keys. */
export const settingsOf = (schema: z.ZodType): Setting[] =>
  settingsIn(z.toJSONSchema(schema, { io: 'input' }) as Shape, '');
