/** The steps of an application's plan, and the comparison of settings that they are made from. */
import { fileKeyOf, OFF, unitOf } from '../../contract/application-text.ts';
import type { ApplicationChange, ApplicationDeclaration } from '../../contract/applications.ts';
import type { ClusterName } from '../../core/primitives/identifiers.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { Application } from '../../core/state/applications/application.ts';
import type { ApplyCommand } from '../../core/state/applications/transaction.ts';
import type { MetadataState } from '../../core/state/state.ts';

/** One line of the plan, with the commands that carry it out. `sets` are the broker sets that have to apply them. */
export type ApplyStep = {
  readonly change: ApplicationChange;
  readonly commands: readonly ApplyCommand[];
  readonly sets: readonly string[];
};

/** An application's file, and the steps by which the state would come to match it. */
export type ApplicationPlan = {
  readonly state: MetadataState;
  readonly cluster: string;
  readonly application: ApplicationDeclaration;
  readonly steps: readonly ApplyStep[];
};

export type Planning = {
  readonly state: MetadataState;
  readonly cluster: ClusterName;
  readonly owner: string;
  /** The application as it is stored now. */
  readonly former: Application | undefined;
  readonly author: { readonly by: string; readonly wallMs: number };
};

/** A list with the one name `all` keeps its brackets, because the word alone means every application. */
function listText(names: readonly unknown[]): string {
  const text = names.join(', ');
  return text === 'all' ? '[all]' : text;
}

const textsOf = (values: object, prefix = ''): (readonly [string, string])[] =>
  Object.entries(values).flatMap(([name, value]: [string, unknown]) => {
    if (value === null) return [[prefix + fileKeyOf(name), OFF] as const];
    if (typeof value === 'number')
      return [[prefix + fileKeyOf(name), unitOf(name)?.text(value) ?? String(value)] as const];
    if (typeof value === 'object' && !Array.isArray(value)) return textsOf(value, `${prefix}${name}.`);
    // A label with an empty value differs from no label.
    if (value === '' && prefix === 'labels.') return [[prefix + name, '""'] as const];
    const text = Array.isArray(value) ? listText(value) : String(value ?? '');
    return text === '' ? [] : [[prefix + name, text] as const];
  });

export function differences(before: object, after: object): ApplicationChange['fields'] {
  const from = new Map(textsOf(before));
  const to = new Map(textsOf(after));
  return [...new Set([...to.keys(), ...from.keys()])]
    .filter((field) => from.get(field) !== to.get(field))
    .map((field) => ({ field, from: from.get(field) ?? null, to: to.get(field) ?? null }));
}

export const differs = (before: object, after: object): boolean => differences(before, after).length > 0;

export const actionOf = (exists: boolean, isOwned: boolean): ApplicationChange['action'] =>
  exists ? (isOwned ? 'update' : 'adopt') : 'create';

/** Makes the field of a refusal a path in the request, so that the command line can point to its line in the file. */
export function located<Value>(result: Result<Value>, path: string): Result<Value> {
  if (result.ok) return result;
  const inner = result.refusal.field?.replace(/^topic(\.|$)/, '').replace(/^queues\.\d+\.group$/, 'queues');
  return { ok: false, refusal: { ...result.refusal, field: inner ? `${path}.${inner}` : path } };
}
