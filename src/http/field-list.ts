/** Checks that a request contains only the fields in an allowlist from `scope-fields.ts`. */

/** A node in the tree of allowed fields. `values` are the scalar values that the field may have. */
type Field = { readonly children: Map<string, Field>; values: readonly string[] | 'any' };

const emptyField = (): Field => ({ children: new Map(), values: [] });

function addPath(root: Field, entry: string): void {
  const [path = '', value] = entry.split('=');
  let field = root;
  for (const key of path.split('.')) {
    const child = field.children.get(key) ?? emptyField();
    field.children.set(key, child);
    field = child;
  }
  field.values = value === undefined || field.values === 'any' ? 'any' : [...field.values, value];
}

/**
 * Returns the path to the first value that the allowlist does not permit, or null. The recursion goes no
 * deeper than the allowlist, however deeply the request is nested.
 */
function unlistedIn(field: Field, value: unknown): string[] | null {
  for (const item of Array.isArray(value) ? value : [value]) {
    // An allowed object may also be null, which means that it is absent.
    if (item === null && field.children.size > 0) continue;
    if (typeof item !== 'object' || item === null) {
      if (field.values === 'any' || field.values.includes(String(item))) continue;
      return [];
    }
    for (const [key, inner] of Object.entries(item)) {
      const child = field.children.get(key) ?? field.children.get('*');
      const rest = child === undefined ? [] : unlistedIn(child, inner);
      if (rest !== null) return [key, ...rest];
    }
  }
  return null;
}

export class FieldList {
  readonly #query = emptyField();
  readonly #body = emptyField();

  constructor(paths: readonly string[]) {
    for (const path of paths) {
      if (path.startsWith('?')) addPath(this.#query, path.slice(1));
      else addPath(this.#body, path);
    }
  }

  /** The path of the first field that the list does not allow, or null. */
  firstUnlisted({ query, body }: { readonly query: unknown; readonly body: unknown }): string | null {
    const keys = unlistedIn(this.#query, query) ?? unlistedIn(this.#body, body ?? {});
    return keys?.join('.') ?? null;
  }
}
