import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import type { WeeklyReport } from '../../../../src/governance/applications/report/views.ts';
import { ReportFiles } from '../../../../src/governance/worker/report/report-files.ts';

const HOUR_MS = 3_600_000;
const MARKUP = '<script>alert(1)</script>';

const reportAt = (toWallMs: number): WeeklyReport => {
  const finding = { cluster: 'default', application: 'shop', subject: MARKUP, detail: '', lastSeenWallMs: 0 };
  const owners = [
    { owner: MARKUP, contacts: [MARKUP], findings: [{ kind: 'oldClient', ...finding } as const] },
  ];
  return { node: 'a', fromWallMs: 0, toWallMs, owners, leftOut: 0, clusters: [], notes: [] };
};

describe('the files of the weekly report', () => {
  it("follow the schedule across a restart, are pruned, and keep users' text as text", async (test) => {
    const directory = await mkdtemp(join(tmpdir(), 'pollux-report-'));
    test.after(() => rm(directory, { recursive: true }));
    const open = (): ReportFiles => new ReportFiles({ directory, intervalSeconds: 3_600, keep: 2 }, 'a');
    const files = open();
    const now = Date.now();
    assert.equal(await files.isDue(now, HOUR_MS - 1), false, 'the node has not watched long enough');
    assert.equal(await files.isDue(now, HOUR_MS), true);
    const page = await readFile(await files.write(reportAt(now)), 'utf8');
    assert.ok(page.includes('alert(1)') && !page.includes(MARKUP));
    assert.equal(await open().isDue(now + HOUR_MS / 2, HOUR_MS), false);
    assert.equal(await open().isDue(now + 2 * HOUR_MS, HOUR_MS), true);
    for (const hours of [1, 2]) await files.write(reportAt(now + hours * HOUR_MS));
    const endings = (await readdir(directory)).map((name) => name.split('.').at(-1));
    assert.deepEqual(endings.sort(), ['html', 'html', 'md', 'md']);
  });
});
