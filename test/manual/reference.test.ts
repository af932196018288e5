/** The generated pages of the manual are up to date, and leave nothing out. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { alertsPage } from '../../deploy/manual/alerts-page.ts';
import { commandsPage } from '../../deploy/manual/commands-page.ts';
import { allSettings } from '../../deploy/manual/configuration-page.ts';
import {
  applicationFilePage,
  applicationSettings,
  groupsFilePage,
  groupsSettings,
} from '../../deploy/manual/file-pages.ts';
import { metricsPage } from '../../deploy/manual/metrics-page.ts';
import { GENERATED_PAGES } from '../../deploy/manual/pages.ts';
import { wholeProgram } from '../../src/cli/run.ts';
import { spellingOf, visibleOptions, visibleTree } from '../../src/cli/visible-commands.ts';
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

test("every key of the application's file and of the groups file has a type, and a description of its own", () => {
  // A key can inherit a phrase from its type, such as "a name of 1 to 64 letters". Only a sentence counts.
  const incomplete = [...applicationSettings(), ...groupsSettings()].filter(
    ({ type, meaning }) => type === '' || !meaning.endsWith('.'),
  );
  assert.deepEqual(
    incomplete.map(({ key }) => key),
    [],
  );
});

test('the keys of these files are found in maps, and in each form that a value can take', () => {
  const pages = applicationFilePage() + groupsFilePage();
  for (const row of [
    '| `consumerGroups.NAME.retry.maxAttempts` | integer, 1 to ',
    '| `topics.NAME.queues.NAME.readQueues` |',
    '| `bounds.age` | `off` or duration |',
    '| `environments.NAME.nodes` |',
    '| `groups.NAME.access.tlsKeyFile` |',
    '| `maxmemory-policy` |',
  ])
    assert.ok(pages.includes(row), row);
});

test('each command lists all its options, but a shared option is described once', async () => {
  const page = await commandsPage();
  const sections = page.split(/^#+ /m);
  for (const command of visibleTree(await wholeProgram()).slice(1)) {
    const spelling = spellingOf(command);
    const section = sections.find((text) => text.startsWith(`${spelling}\n`)) ?? assert.fail(spelling);
    for (const { flags } of visibleOptions(command))
      assert.ok(section.includes(`\`${flags.replaceAll('|', '\\|')}\``), `${spelling} lacks ${flags}`);
  }
  assert.equal(page.match(/^\| `--tls-ca-file <file>` \|/gm)?.length, 1);
});

test('every alert and every metric has a row', () => {
  const missing = (page: string, names: object): string[] =>
    Object.keys(names).filter((name) => !page.includes(`| \`${name}\` |`));
  assert.deepEqual([...missing(alertsPage(), ALERTS), ...missing(metricsPage(), METRICS)], []);
});
