/** Writes HTML and SVG. Only results of the `html` tag are inserted as markup. Every other value is escaped. */
import { visibleText } from '../core/primitives/visible-text.ts';

export type Markup = { readonly markup: string };
type Value = string | number | Markup | readonly Markup[] | null;

function written(value: Value): string {
  if (value === null) return '';
  if (typeof value !== 'object')
    return visibleText(String(value)).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
  return 'markup' in value ? value.markup : value.map(written).join('');
}

/** A template tag that escapes its values. A value in an attribute is safe only if the attribute is quoted. */
export const html = (parts: TemplateStringsArray, ...values: readonly Value[]): Markup => ({
  markup: parts.map((part, index) => `${part}${written(values[index] ?? null)}`).join(''),
});
