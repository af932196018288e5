/** What users typed, stored and measured with a release, held against this build without starting a node. */
import assert from 'node:assert/strict';
import { createReadStream, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { parseBackup } from '../../src/backup/backup-file.ts';
import { runCli } from '../../src/cli/run.ts';
import { devCommand, gatewayCommand, serveCommand } from '../../src/cli/serve-command.ts';
import { createMetadata } from '../../src/core/state/apply.ts';
import type { Command } from '../../src/core/state/command.ts';
import { decodeCommand, encodeCommand } from '../../src/core/state/command-codec.ts';
import { restoreSnapshot } from '../../src/core/state/snapshot.ts';
import { configurationSchema } from '../../src/main/config-schema.ts';
import { METRICS } from '../../src/platform/metrics.ts';
import { applyEncoded, encodeSnapshot } from '../core/state/encoded-state.ts';
import { buildDeclarations } from '../support/declarations.ts';
import { repositoryRoot } from '../support/repository.ts';
import { type Asked, askedBy } from './command-lines.ts';
import { differences, isFields } from './compare.ts';
import { CHANGED_DEFAULTS, CHANGED_REQUESTS, upgradedLine, WITHDRAWN } from './corrections.ts';
import { exportLines, type PackageExports, packageExports } from './package-exports.ts';
import { type LogLine, markOf } from './released-log.ts';
import { FIRST_RELEASE, fixturePath, LAST_RELEASE, RELEASES, readFixture } from './releases.ts';
import { schemaBreaks } from './schema-changes.ts';

type Metric = { readonly type: string; readonly labels: readonly string[] | null };

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** Reads a command without this build's decoder: a byte of its format, then JSON with tagged bigints. */
function commandIn(encoded: string): Command {
  assert.equal(encoded.charCodeAt(0), encoded.includes('"type":"member.change"') ? 2 : 1);
  return JSON.parse(encoded.slice(1), (_, value: unknown) =>
    isFields(value) && typeof value['$bigint'] === 'string' ? BigInt(value['$bigint']) : value,
  );
}

it('there are releases to be held to', () => {
  for (const release of [
    FIRST_RELEASE,
    '1464884',
    '2e89f2db',
    'fe927475',
    '3d037122',
    'feeede52',
    '858cb532',
  ])
    assert.ok(RELEASES.includes(release), release);
});

for (const release of RELEASES)
  describe(`the data of release ${release}`, () => {
    const log = readFixture<readonly LogLine[]>(release, 'commands.json');
    const state = readFixture<string>(release, 'state.json');

    it('commands of its log are read as what they were, and written with the same bytes', () => {
      const types = new Set<string>();
      for (const [encoded] of log) {
        const command = commandIn(encoded);
        assert.deepEqual(decodeCommand(bytesOf(encoded)), command);
        assert.equal(textOf(encodeCommand(command)), encoded);
        types.add(command.type);
      }
      assert.ok(types.size >= 50, `${types.size} types of commands`);
    });

    it('every command of its log does what it did', () => {
      const store = createMetadata();
      for (const [position, [encoded, refused, mark]] of log.entries()) {
        const result = applyEncoded(store, bytesOf(encoded), { index: position + 1, term: 1 });
        assert.equal(result.ok ? null : result.refusal.code, refused, `entry ${position + 1}: ${encoded}`);
        const isSame = markOf(encodeSnapshot(store)) === mark;
        assert.ok(isSame, `entry ${position + 1} leads to another state, or that to other bytes: ${encoded}`);
      }
    });

    it('its snapshot is read whole, and written with the same bytes', () => {
      const written = textOf(encodeSnapshot(restoreSnapshot(bytesOf(state))));
      const parsed = (text: string): unknown => JSON.parse(text.slice(1));
      assert.deepEqual(differences(parsed(state), parsed(written), 'state'), []);
      assert.ok(written === state, 'the same content in other bytes');
    });

    if (release !== FIRST_RELEASE)
      it('its backup file is read whole', async () => {
        const file = fixturePath(release, 'tier.backup');
        const backup = await parseBackup(createReadStream(file));
        assert.ok(backup.ok, backup.ok ? '' : backup.refusal.message);
        const [, header = '', saved] = readFileSync(file, 'utf8').split('\n');
        assert.deepEqual(differences(JSON.parse(header), backup.value.header, 'header'), []);
        assert.ok(
          textOf(encodeSnapshot(backup.value.state)) === saved,
          'its state is written with the same bytes',
        );
      });
  });

describe(`the interfaces of ${LAST_RELEASE.version}`, () => {
  const release = LAST_RELEASE.commit;

  it('its command lines are understood, and ask for the same', async () => {
    const cli = { runCli, services: [devCommand, serveCommand, gatewayCommand] };
    const directory = mkdtempSync(path.join(tmpdir(), 'pollux-lines-'));
    const backup = fixturePath(release, 'tier.backup');
    try {
      const lines = Object.entries(readFixture<Record<string, Asked>>(release, 'command-lines.json'));
      assert.ok(lines.length > 50);
      for (const [line, asked] of lines) {
        const expected = CHANGED_REQUESTS[line] ?? asked;
        assert.deepEqual(
          differences(expected, await askedBy(cli, upgradedLine(line), directory, backup), line),
          [],
        );
      }
    } finally {
      rmSync(directory, { recursive: true });
    }
  });

  it('its configuration keys are taken, with the same defaults', () => {
    const old = readFixture<object>(release, 'configuration.json');
    const now = z.toJSONSchema(configurationSchema, { io: 'input', unrepresentable: 'any' });
    assert.deepEqual(schemaBreaks({ old, now }, 'sent', 'configuration'), CHANGED_DEFAULTS);
  });

  it('its metrics are there, with the same labels', () => {
    const known: Readonly<Record<string, { kind: string; labels: readonly string[] }>> = METRICS;
    const own = Object.entries(readFixture<Record<string, Metric>>(release, 'metrics.json')).filter(
      ([, { labels }]) => labels !== null,
    );
    assert.ok(own.length > 50);
    for (const [name, { type, labels }] of own)
      assert.deepEqual([known[name]?.kind, known[name]?.labels], [type, labels], name);
  });

  it('its package exports are there, with their members', async () => {
    const released = exportLines(readFixture<PackageExports>(release, 'exports.json'));
    assert.ok(released.includes('. Producer .send'));
    await buildDeclarations();
    const now = new Set(exportLines(await packageExports(repositoryRoot)));
    assert.deepEqual(
      released.filter((line) => !now.has(line)),
      WITHDRAWN.exports,
    );
  });
});
