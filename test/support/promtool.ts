/** Runs the shipped Prometheus rules in the real `promtool`. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { repositoryRoot } from './repository.ts';

export type InputSeries = { readonly series: string; readonly values: string };

/** Runs one of promtool's unit tests. promtool evaluates the rules every `evaluationInterval`, whatever their groups say. */
export function passesPromtool(rulesFile: string, unitTest: object, evaluationInterval = '1m'): true {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-promtool-'));
  const file = join(directory, 'rules-test.json');
  const content = {
    rule_files: [join(repositoryRoot, 'deploy/observe', rulesFile)],
    evaluation_interval: evaluationInterval,
    tests: [{ interval: '1m', ...unitTest }],
  };
  writeFileSync(file, JSON.stringify(content));
  const { status, stdout, stderr, error } = spawnSync('promtool', ['test', 'rules', file], {
    encoding: 'utf8',
  });
  rmSync(directory, { recursive: true });
  return status === 0 || assert.fail(error?.message ?? `${stdout}${stderr}`);
}
