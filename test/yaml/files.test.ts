/** Every kind of YAML file that pollux reads gets the same warnings, and the same quick refusals. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { readApplicationFile } from '../../src/cli/applications/file.ts';
import { readGroupsFile } from '../../src/cli/groups/file.ts';
import { ConfigurationError, readConfiguration } from '../../src/main/config.ts';
import { repositoryRoot } from '../support/repository.ts';

const folder = mkdtempSync(join(tmpdir(), 'pollux-yaml-'));
after(() => rmSync(folder, { recursive: true }));

type Kind = {
  /** Returns the text of a valid file that has `value` as one of its values. */
  withValue(value: string): string;
  /** Reads the file. Returns the error message if the file is refused, and otherwise its warnings. */
  read(path: string): Promise<string | readonly string[] | undefined>;
};

const KINDS: Readonly<Record<string, Kind>> = {
  'an application': {
    withValue: (value) => `name: shop\nowner: team-shop\nclass: S2\ncontact: ${value}\n`,
    async read(path) {
      const file = await readApplicationFile(path);
      return file.ok ? file.value[0]?.warnings : file.refusal.message;
    },
  },
  'broker groups': {
    withValue: (value) => `groups:\n  orders:\n    servers: [127.0.0.1:1@idc-a]\n    owner: ${value}\n`,
    async read(path) {
      const file = await readGroupsFile(path);
      return file.ok ? file.value.warnings : file.refusal.message;
    },
  },
  'a node': {
    withValue: (value) =>
      readFileSync(join(repositoryRoot, 'deploy/site.example.yaml'), 'utf8').replace(
        /^dataDirectory: .*/m,
        `dataDirectory: ${value}`,
      ),
    async read(path) {
      try {
        return readConfiguration(path).textWarnings;
      } catch (error) {
        assert.ok(error instanceof ConfigurationError, String(error));
        return error.message;
      }
    },
  },
};

for (const [name, { withValue, read }] of Object.entries(KINDS))
  describe(`the file of ${name}`, () => {
    const answerTo = (text: string) => {
      const path = join(folder, 'file.yaml');
      writeFileSync(path, text);
      return read(path);
    };

    it('is taken with a warning if a # cuts a value short', async () => {
      const warnings = await answerTo(withValue('Slack #checkout'));
      assert.ok(Array.isArray(warnings) && warnings.length === 1, String(warnings));
      assert.match(warnings[0], /line \d+: the value ends before the #/);
      for (const value of ['"Slack #checkout"', 'Slack # a comment', 'Slack\n#comment'])
        assert.deepEqual(await answerTo(withValue(value)), []);
    });

    it('lists the first of 30,000 mistakes, and counts the rest', async () => {
      const wrong = Array.from({ length: 30_000 }, (_, nth) => `wrong${nth}: 1\n`);
      const lines = String(await answerTo(withValue('x') + wrong.join(''))).split('\n');
      assert.equal(lines.length, 52);
      assert.match(lines[1] ?? '', /wrong0: is not a setting/);
      assert.match(lines[51] ?? '', /and 29,?950 more mistakes/);
    });

    it('names the cause of deep nesting, a repeated key and a Markdown fence', async () => {
      for (const depth of [40, 10_000])
        assert.match(
          String(await answerTo(withValue('['.repeat(depth) + ']'.repeat(depth)))),
          /nested more than 32 levels/,
        );
      assert.match(String(await answerTo(withValue('{ a: 1, "a": 2 }'))), /line \d+.*keys must be unique/);
      assert.match(String(await answerTo(`\`\`\`yaml\n${withValue('x')}\`\`\`\n`)), /line 1.*Markdown/);
    });
  });
