/** Reads an application's file, and resolves it into one declaration for each environment. */

import { createReadStream } from 'node:fs';
import { InvalidArgumentError } from 'commander';
import { type ApplicationFile, applicationFileSchema, FILE_LIMITS } from '../../contract/application-file.ts';
import { fileKeyOf, isSection } from '../../contract/application-text.ts';
import { type ApplicationDeclaration, applicationDeclarationSchema } from '../../contract/applications.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { decodeText } from '../../core/primitives/saved-text.ts';
import { type Checked, checkSettings, type Mistake, suggestion } from '../../yaml/mistakes.ts';
import {
  parseSettingsText,
  type SettingPath,
  type SettingsText,
  type Suspect,
} from '../../yaml/settings-text.ts';
import { usage } from '../connection.ts';
import { readNodeUrl } from '../option-values.ts';
import { lineList } from '../terminal.ts';

export type Environment = {
  /** Null if the file has no `environments`. */
  readonly name: string | null;
  readonly nodes: readonly string[] | undefined;
  readonly cluster: string | undefined;
  readonly declaration: ApplicationDeclaration;
  /** Where the file has a field that a node has refused, such as `application.topics.0.queues`. */
  placeOf(field: string): string | undefined;
};

type Section = Readonly<Record<string, unknown>>;
type Overrides = NonNullable<NonNullable<ApplicationFile['environments']>[string]>;

const LISTS = ['topics', 'consumerGroups'] as const;

/** Valid YAML that would be applied with another meaning than its writer's. */
const SUSPECTS: readonly Suspect[] = [
  [
    /^[1-9]\d{0,2}\.\d{3}$/,
    'a dot that may separate thousands; write the number without it, or with fewer decimals',
  ],
  [/\$\{\w+\}/, 'a variable that was not filled in; pipe the file through envsubst into `pollux apply -`'],
  [/^__proto__$/, 'a name that a file cannot declare'],
];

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

/** How many steps of `path` exist in `content`. */
const depthIn = (content: unknown, [step, ...rest]: SettingPath): number =>
  step !== undefined && typeof content === 'object' && content !== null && step in content
    ? 1 + depthIn(Reflect.get(content, step), rest)
    : 0;

function placeIn(fileName: string, yaml: SettingsText, path: SettingPath): string {
  const { line, col } = yaml.positionOf(path) ?? { line: 1, col: 1 };
  return [`${fileName}:${line}:${col}`, path.join('.')].filter((part) => part !== '').join(': ');
}

/** The contract's messages often only name what is expected, such as "a duration". This makes a sentence of them. */
function predicateOf(content: unknown, path: SettingPath, message: string): string {
  if (!/^(?:an?|at|the|\d+) /.test(message)) return message;
  return `${depthIn(content, path) < path.length ? 'is missing; it ' : ''}has to be ${message}`;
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
  const [nodes, cluster] = [overrides.nodes?.map(readNodeUrl), overrides.cluster ?? file.cluster];
  return { ok: true, value: { name, nodes, cluster, declaration: checked.value, placeOf } };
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
    const lineOf = ({ path }: Mistake): number => yaml.value.positionOf(path)?.line ?? 0;
    const lines = sortedBy(mistakes, lineOf).map(
      ({ path, message }) =>
        `  ${placeIn(fileName, yaml.value, path)}: ${predicateOf(yaml.value.content, path, message)}`,
    );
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

/** `-` is standard input. Throws CommanderError if the file cannot be read. */
export async function readApplicationFile(path: string): Promise<Result<Environment[]>> {
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of path === '-' ? process.stdin : createReadStream(path)) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > FILE_LIMITS.bytes) break;
    }
  } catch (error) {
    throw usage(`cannot read ${path}: ${error instanceof Error ? error.message : String(error)}`);
  }
  if (bytes.length > FILE_LIMITS.bytes)
    throw usage(`${path} has more than ${FILE_LIMITS.bytes} bytes; is it an application's file?`);
  return parseApplicationFile(path === '-' ? '(standard input)' : path, bytes);
}
