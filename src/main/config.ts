/** The one place that reads a node's configuration: a YAML file, which is validated as a whole. */
import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { z } from 'zod';
import { decodeText } from '../core/primitives/saved-text.ts';
import { checkSettings, listMistakes } from '../yaml/mistakes.ts';
import { parseSettingsText, type SettingPath } from '../yaml/settings-text.ts';
import { configurationSchema } from './config-schema.ts';

export type Configuration = z.infer<typeof configurationSchema> & {
  readonly directory: string;
  /** Set for the nodes of `pollux dev`. No file can set it. */
  readonly isForDevelopment?: true;
  /** Places where the file's YAML probably does not mean what its writer meant. */
  readonly textWarnings?: readonly string[];
  /** Line and name of a setting, for messages. */
  readonly placeOf: (path: SettingPath) => string;
};

/** A mistake in the operator's file. It is printed without a stack trace. */
export class ConfigurationError extends Error {
  override readonly name = 'ConfigurationError';
}

/** Resolves `node: ${VARIABLE}`, with which all pods of a StatefulSet share one file. */
function withNodeName(content: unknown, placeOf: Configuration['placeOf']): unknown {
  if (typeof content !== 'object' || content === null || !('node' in content)) return content;
  const variable = /^\$\{(\w+)\}$/.exec(String(content.node))?.[1];
  if (variable === undefined) return content;
  const node = process.env[variable];
  if (!node)
    throw new ConfigurationError(`${placeOf(['node'])}: the environment variable ${variable} is not set`);
  return { ...content, node };
}

/** Reads and validates; relative paths in the file are relative to the file. Throws ConfigurationError. */
export function readConfiguration(path: string): Configuration {
  let text: string;
  try {
    text = decodeText(readFileSync(path));
  } catch (error) {
    throw new ConfigurationError(`${path} cannot be read (${String(error)}); name a file with --config`);
  }
  const yaml = parseSettingsText(text, 'node');
  if (!yaml.ok) throw new ConfigurationError(`${path} is not valid YAML: ${yaml.refusal.message}`);
  const { content, positionOf, warnings: textWarnings } = yaml.value;
  const placeOf = (setting: SettingPath): string => {
    const line = positionOf(setting)?.line;
    const name = setting.join('.') || '(the file)';
    return line === undefined ? name : `line ${line}, ${name}`;
  };
  if (content === null)
    throw new ConfigurationError(`${path} is empty; deploy/site.example.yaml shows a configuration`);
  const parsed = checkSettings(configurationSchema, withNodeName(content, placeOf));
  if (parsed.ok) return { ...parsed.value, directory: dirname(resolve(path)), textWarnings, placeOf };
  const lines = listMistakes(parsed.mistakes, (mistake) => `${placeOf(mistake.path)}: ${mistake.message}`);
  throw new ConfigurationError([`${path} is not a valid configuration:`, ...lines].join('\n  '));
}
