/** The generated pages of the manual are up to date, and leave nothing out. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { alertsPage } from '../../deploy/manual/alerts-page.ts';
import { allSettings } from '../../deploy/manual/configuration-page.ts';
import { metricsPage } from '../../deploy/manual/metrics-page.ts';
import { GENERATED_PAGES } from '../../deploy/manual/pages.ts';
import { ALERTS } from '../../src/core/alerts/catalogue.ts';
import { METRICS } from '../../src/platform/metrics.ts';
import { repositoryRoot } from '../support/repository.ts';

for (const [file, generate] of Object.entries(GENERATED_PAGES)) {
  test(`${file} is what the code gives`, async () => {
    const committed = readFileSync(path.join(repositoryRoot, file), 'utf8');
    assert.ok(committed === (await generate()), `${file} is outdated: run 'npm run -s docs:reference'`);
  });
}

test('every configuration key has a type and a description', () => {
  const incomplete = allSettings().filter(({ type, meaning }) => type === '' || meaning === '');
  assert.deepEqual(
    incomplete.map(({ key }) => key),
    [],
  );
});

test('configuration keys are found in lists, and in sections that may be empty or false', () => {
  const fallbacks = new Map(allSettings().map(({ key, fallback }) => [key, fallback]));
  assert.equal(fallbacks.get('nodes[].peer'), 'required');
  assert.equal(fallbacks.get('consensus.electionTimeoutMs'), '`500`');
  assert.equal(fallbacks.get('rocketmq.clientPollMs'), '`30000`');
  assert.equal(fallbacks.get('rocketmq.brokers.tls'), '');
  assert.equal(fallbacks.get('rocketmq.clusters[].account.secretKey'), 'required');
});

test('every alert and every metric has a row', () => {
  const missing = (page: string, names: object): string[] =>
    Object.keys(names).filter((name) => !page.includes(`| \`${name}\` |`));
  assert.deepEqual([...missing(alertsPage(), ALERTS), ...missing(metricsPage(), METRICS)], []);
});
