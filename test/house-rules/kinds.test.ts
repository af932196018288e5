/** What differs between the kinds of broker belongs behind the port, in src/governance/brokers. This counts the lines that decide it elsewhere. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { BROKER_KINDS } from '../../src/core/primitives/broker-kinds.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';

const MOST_LINES = 14;
const KIND = `(${BROKER_KINDS.join('|')})`;
const KINDS_FOLDER = new RegExp(`^src/((governance/brokers|core|core/state)/)?${KIND}/`);
/** `externalsOf` asks whether a topic is on Streams. */
const ASKS_KIND = new RegExp(`([=!]==|case) '${KIND}'|'${KIND}' [=!]==|(?<!function )\\bexternalsOf\\(`);

/**
 * Failover groups, clients, jobs and listeners also have a kind named `rocketmq`. They are told from topics by the words
 * of the line, or else by the file: to ask the compiler for their types takes half a minute.
 */
const ABOUT_NO_TOPIC = /\bgroups?\.|\b(source|listener) [=!]==/;
const FILES_ABOUT_NO_TOPIC = [
  'src/cli/commands/allocation.ts',
  'src/console/parts/rocketmq-consumers.tsx',
  'src/http/endpoints/groups.ts',
  'src/reports/content.ts',
  'src/governance/worker/inspection/inspection.ts',
  'src/governance/worker/jobs.ts',
];

function asksKind(file: string, line: string): boolean {
  if (!ASKS_KIND.test(line)) return false;
  const isAboutNoTopic = ABOUT_NO_TOPIC.test(line) || FILES_ABOUT_NO_TOPIC.includes(file);
  return !isAboutNoTopic || ASKS_KIND.test(line.replaceAll("'rocketmq'", ''));
}

it(`at most ${MOST_LINES} lines outside the kinds' folders ask which kind a topic has`, async () => {
  const files = (await walkFiles(repositoryRoot, 'src')).filter(
    (file) => /\.tsx?$/.test(file) && !KINDS_FOLDER.test(file),
  );
  const lines = files.flatMap((file) =>
    readFileSync(path.join(repositoryRoot, file), 'utf8')
      .split('\n')
      .flatMap((line, index) => (asksKind(file, line) ? [`${file}:${index + 1}`] : [])),
  );
  assert.ok(lines.length > 0, 'the rule sees such lines');
  assert.ok(lines.length <= MOST_LINES, `${lines.length} lines:\n${lines.join('\n')}`);
});
