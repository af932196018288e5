/** Writes the weekly report into a directory on its schedule, and deletes the oldest ones. */

import { mkdir, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pageHtml } from '../../../reports/html.ts';
import { pageMarkdown } from '../../../reports/markdown.ts';
import { weeklyContent } from '../../../reports/weekly.ts';
import { WEEKLY_LIMITS } from '../../applications/report/limits.ts';
import type { WeeklyReport } from '../../applications/report/views.ts';
import type { ReportSchedule } from './settings.ts';

const STAMPED = /^\d{8}T\d{6}Z\.html$/;

export class ReportFiles {
  readonly #schedule: ReportSchedule;
  /** File names carry the node's name, so that nodes may share a directory. */
  readonly #prefix: string;
  #newestWallMs: number | null = null;

  constructor(schedule: ReportSchedule, node: string) {
    this.#schedule = schedule;
    this.#prefix = `pollux-report-${node}-`;
  }

  /** Whether an interval has passed since the newest file, even one from before a restart. */
  async isDue(wallMs: number, watchedMs: number): Promise<boolean> {
    const intervalMs = this.#schedule.intervalSeconds * 1_000;
    // A report right after a restart would be empty, because the findings are in memory.
    if (watchedMs < Math.min(intervalMs, WEEKLY_LIMITS.dayMs)) return false;
    if (this.#newestWallMs === null) {
      const [newest] = await this.#paths();
      this.#newestWallMs = newest === undefined ? 0 : (await stat(`${newest}.html`)).mtimeMs;
    }
    return Math.abs(wallMs - this.#newestWallMs) >= intervalMs;
  }

  /** Returns the path of the HTML page. */
  async write(report: WeeklyReport): Promise<string> {
    const { directory, keep } = this.#schedule;
    const stamp = new Date(report.toWallMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
    const path = join(directory, `${this.#prefix}${stamp}`);
    const earlier = (await this.#paths()).filter((other) => other !== path);
    const content = weeklyContent(report);
    // The HTML file is written last, and renamed into place, because its presence marks the report as written.
    await writeFile(`${path}.md`, pageMarkdown(content));
    await writeFile(`${path}.unfinished`, pageHtml(content));
    await rename(`${path}.unfinished`, `${path}.html`);
    this.#newestWallMs = report.toWallMs;
    for (const old of earlier.slice(keep - 1))
      for (const ending of ['md', 'html']) await rm(`${old}.${ending}`, { force: true });
    return `${path}.html`;
  }

  /** The paths of this node's reports without their endings, the newest first. */
  async #paths(): Promise<string[]> {
    const { directory } = this.#schedule;
    await mkdir(directory, { recursive: true });
    return (await readdir(directory))
      .filter((name) => name.startsWith(this.#prefix) && STAMPED.test(name.slice(this.#prefix.length)))
      .map((name) => join(directory, name.slice(0, -'.html'.length)))
      .sort()
      .reverse();
  }
}
