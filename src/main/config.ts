/** The one place that reads a node's configuration: a YAML file, which is validated as a whole. */
import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { z } from 'zod';
import { decodeText } from '../core/primitives/saved-text.ts';
import { configurationSchema } from './config-schema.ts';
import { issueText, parseConfigurationText, type SettingPath } from './config-text.ts';

export type Configuration = z.infer<typeof configurationSchema> & {
  readonly directory: string;
  /** Line and name of a setting, for messages. */
  readonly placeOf: (path: SettingPath) => string;
};

/** A mistake in the operator's file. It is printed without a stack trace. */
export class ConfigurationError extends Error {
  override readonly name = 'ConfigurationError';
}

/** Reads and validates; relative paths in the file are relative to the file. Throws ConfigurationError. */
export function readConfiguration(path: string): Configuration {
  let text: string;
  try {
    text = decodeText(readFileSync(path));
  } catch (error) {
    throw new ConfigurationError(`${path} cannot be read (${String(error)}); name a file with --config`);
  }
  const yaml = parseConfigurationText(text);
  if (!yaml.ok) throw new ConfigurationError(`${path} is not valid YAML: ${yaml.refusal.message}`);
  const { content, placeOf } = yaml.value;
  if (content === null)
    throw new ConfigurationError(`${path} is empty; deploy/site.example.yaml shows a configuration`);
  const parsed = configurationSchema.safeParse(content, { error: issueText });
  if (parsed.success) return { ...parsed.data, directory: dirname(resolve(path)), placeOf };
  const lines = parsed.error.issues.flatMap((issue) =>
    issue.code === 'unrecognized_keys'
      ? issue.keys.map(
          (key) =>
            `${placeOf([...issue.path, key])}: is not a setting here; check its spelling and indentation`,
        )
      : [`${placeOf(issue.path)}: ${issue.message}`],
  );
  throw new ConfigurationError([`${path} is not a valid configuration:`, ...lines].join('\n  '));
}
