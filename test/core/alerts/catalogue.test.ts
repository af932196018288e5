/** The catalogue agrees with the manual, the source and the released codes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { ALERTS, type AlertEntry, isAlertName } from '../../../src/core/alerts/catalogue.ts';
import { ALERT_CODES, nameOfReleased, releasedName } from '../../../src/core/alerts/released.ts';
import { repositoryRoot, walkFiles } from '../../support/repository.ts';

const read = (file: string): string => readFileSync(path.join(repositoryRoot, file), 'utf8');
const entries = Object.entries<AlertEntry>(ALERTS);

test('each entry points to a page and a heading that exist', () => {
  for (const [name, { page }] of entries) {
    const [file = 'reference/alerts.md', anchor] = page?.split('#') ?? [];
    const anchors = [...read(`docs/${file}`).matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
      heading
        .toLowerCase()
        .replace(/[^\w -]/g, '')
        .replaceAll(' ', '-'),
    );
    assert.ok(anchor === undefined || anchors.includes(anchor), `${name}: ${page}`);
  }
});

test('the source names every alert outside the catalogue', async () => {
  const files = (await walkFiles(repositoryRoot, 'src')).filter((file) => file.endsWith('.ts'));
  const source = files
    .filter((file) => !file.startsWith('src/core/alerts/'))
    .map(read)
    .join();
  assert.deepEqual(
    entries.flatMap(([name]) => (source.includes(`'${name}'`) ? [] : name)),
    [],
  );
});

test('code and cause say which alert is meant, and every released code is still in use', () => {
  for (const [name, { code = 'deviation' }] of entries)
    assert.equal(nameOfReleased(releasedName({ name, code })), name);
  for (const code of ALERT_CODES) assert.ok(isAlertName(nameOfReleased({ code })), code);
});

test('an alert about an outage is critical, and names a group or a broker set', () => {
  const outages = entries.filter(([, { stopsWrites }]) => stopsWrites);
  const names = outages.map(([name]) => name);
  for (const name of ['takesNoWrites', 'shortage', 'unprovable']) assert.ok(names.includes(name), name);
  for (const [name, { severity, subjects }] of outages) {
    assert.equal(severity, 'critical', name);
    assert.ok(
      subjects.every((kind) => kind === 'group' || kind === 'brokerSet'),
      name,
    );
  }
});
