/** Reads an application's file, and resolves it into one declaration for each environment. */

import { InvalidArgumentError } from 'commander';
import { type ApplicationFile, applicationFileSchema } from '../../contract/application-file.ts';
import { fileKeyOf, isSection } from '../../contract/application-text.ts';
import { type ApplicationDeclaration, applicationDeclarationSchema } from '../../contract/applications.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { decodeText } from '../../core/primitives/saved-text.ts';
import { type Checked, checkSettings, type Mistake, suggestion } from '../../yaml/mistakes.ts';
import { parseSettingsText, type SettingPath, type SettingsText } from '../../yaml/settings-text.ts';
import {
  depthIn,
  mistakeLines,
  placeIn,
  readDeclaration,
  SUSPECTS,
  warningsIn,
} from '../declaration-file.ts';
import { readNodeUrl } from '../option-values.ts';
import { lineList } from '../terminal.ts';

export type Environment = {
  /** Null if the file has no `environments`. */
  readonly name: string | null;
  readonly nodes: readonly string[] | undefined;
  readonly cluster: string | undefined;
  readonly declaration: ApplicationDeclaration;
  /** About the file's text, and therefore the same in all its environments. */
  readonly warnings: readonly string[];
  /** Where the file has a field that a node has refused, such as `application.topics.0.queues`. */
  placeOf(field: string): string | undefined;
};

type Section = Readonly<Record<string, unknown>>;
type Overrides = NonNullable<NonNullable<ApplicationFile['environments']>[string]>;

const LISTS = ['topics', 'consumerGroups'] as const;

/** `queues` and `lanes` are replaced as a whole, because each environment has its own broker groups and addresses. */
function merged(base: Section, overrides: Section, depth = 0): Section {
  const entries = Object.entries(overrides).map(([key, value]) => {
    const former = base[key];
    const isReplaced = (key === 'queues' && depth === 2) || (key === 'lanes' && depth === 1);
    return [
      key,
      isSection(former) && isSection(value) && !isReplaced ? merged(former, value, depth + 1) : value,
    ];
  });
  return { ...base, ...Object.fromEntries(entries) };
}

/** The declaration's fields, before validation. What an environment sets to `off` is left out. */
function declared(
  file: ApplicationFile,
  overrides: Overrides,
): Section & Record<(typeof LISTS)[number], Section[]> {
  const {
    environments: _environments,
    cluster: _cluster,
    nodes: _nodes,
    webhook,
    ...all
  } = merged(file, overrides);
  const listOf = (list: (typeof LISTS)[number]): Section[] =>
    Object.entries(isSection(all[list]) ? all[list] : {})
      .filter(([name]) => overrides[list]?.[name] !== null)
      .map(([name, settings]) => ({ ...(isSection(settings) && settings), name }));
  return {
    ...all,
    webhook: webhook ?? undefined,
    topics: listOf('topics'),
    consumerGroups: listOf('consumerGroups'),
  };
}

function nodeMistakes(nodes: readonly string[], path: SettingPath): Mistake[] {
  return nodes.flatMap((node, at) => {
    try {
      readNodeUrl(node);
      return [];
    } catch (error) {
      if (!(error instanceof InvalidArgumentError)) throw error;
      return { path: [...path, 'nodes', at], message: error.message };
    }
  });
}

/** A misspelt name would leave the topic or consumer group in the environment, unnoticed. */
const omissionMistakes = (file: ApplicationFile, overrides: Overrides, path: SettingPath): Mistake[] =>
  LISTS.flatMap((list) => {
    const known = Object.keys(file[list] ?? {});
    return Object.entries(overrides[list] ?? {})
      .filter(([name, settings]) => settings === null && !known.includes(name))
      .map(([name]) => ({
        path: [...path, list, name],
        message: `is not among the file's ${list}${suggestion(name, known)}`,
      }));
  });

function resolve(
  fileName: string,
  yaml: SettingsText,
  file: ApplicationFile,
  name: string | null,
): Checked<Environment> {
  const overrides = (name !== null && file.environments?.[name]) || {};
  const own = name === null ? [] : ['environments', name];
  const fields = declared(file, overrides);
  /** A declaration lists topics by position, and a file by name. The environment's setting wins if it has one. */
  const pathInFile = ([first = '', at, ...rest]: SettingPath): SettingPath => {
    const list = LISTS.find((one) => one === first);
    const step = list === undefined ? at : fields[list][Number(at)]?.['name'];
    const steps = [first, ...(step === undefined ? [] : [step]), ...rest];
    const path = steps.map((one, depth) =>
      depth === steps.length - 1 && (steps[depth - 1] === 'bounds' || steps[depth - 1] === 'limits')
        ? fileKeyOf(String(one))
        : String(one),
    );
    const depth = depthIn(overrides, path);
    return depth > 0 && depth >= depthIn(file, path) ? [...own, ...path] : path;
  };
  const checked = checkSettings(applicationDeclarationSchema, fields);
  const where = name === null ? '' : ` (environment ${name})`;
  const mistakes = [
    ...nodeMistakes(overrides.nodes ?? [], own),
    ...omissionMistakes(file, overrides, own),
    ...(checked.ok ? [] : checked.mistakes).map(({ path, message }) => ({
      path: pathInFile(path),
      message: message + where,
    })),
  ];
  if (!checked.ok || mistakes.length > 0) return { ok: false, mistakes };
  const placeOf = (field: string): string | undefined => {
    const [part, ...path] = field.split('.');
    return part === 'application' ? placeIn(fileName, yaml, pathInFile(path)) : undefined;
  };
  const nodes = overrides.nodes?.map(readNodeUrl);
  const cluster = overrides.cluster ?? file.cluster;
  return {
    ok: true,
    value: {
      name,
      nodes,
      cluster,
      declaration: checked.value,
      warnings: warningsIn(fileName, yaml),
      placeOf,
    },
  };
}

/** The environments in the file's order, or a refusal that lists every mistake with its line and column. */
export function parseApplicationFile(fileName: string, bytes: Uint8Array): Result<Environment[]> {
  const yaml = parseSettingsText(decodeText(bytes), 'application', SUSPECTS);
  if (!yaml.ok)
    return refused('invalidRequest', lineList([`${fileName} cannot be read: ${yaml.refusal.message}`]));
  if (yaml.value.content === null)
    return refused(
      'invalidRequest',
      lineList([`${fileName} is empty; deploy/examples/application.yaml shows an application`]),
    );
  const invalid = (mistakes: readonly Mistake[]) => {
    const lines = mistakeLines(fileName, yaml.value, mistakes);
    return refused(
      'invalidRequest',
      lineList([`${fileName} is not a valid application; nothing was changed`, ...lines]),
    );
  };
  const file = checkSettings(applicationFileSchema, yaml.value.content);
  if (!file.ok) return invalid(file.mistakes);
  const names = file.value.environments === undefined ? [null] : Object.keys(file.value.environments);
  const resolved = names.map((name) => resolve(fileName, yaml.value, file.value, name));
  const mistakes = resolved.flatMap((one) => (one.ok ? [] : one.mistakes));
  return mistakes.length > 0
    ? invalid(mistakes)
    : accepted(resolved.flatMap((one) => (one.ok ? one.value : [])));
}

export const readApplicationFile = async (path: string): Promise<Result<Environment[]>> =>
  parseApplicationFile(...(await readDeclaration(path, "an application's file")));
