/**
 * The reader of the manual: one bash at a host, which runs a page's `sh` blocks in their order. Every command has
 * to succeed, and each block has to print what its `# prints` comments say.
 */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CodeBlock, codeBlocksOf, readText } from '../../../manual/markdown.ts';
import { eventually, WAIT_LIMIT_MS } from '../../../support/eventually.ts';
import type { Host } from '../../../support/sites.ts';
import { progress } from '../../progress.ts';

const BLOCK_DONE = '--- end of block ---';
/** One block may start several JVMs, one after the other. */
const BLOCK_LIMIT_MS = 2 * WAIT_LIMIT_MS;
const SHOWN_CHARACTERS = 4_000;

export class Reader {
  readonly #folder: string;
  readonly #shell: ChildProcess;
  #blocks: CodeBlock[] = [];
  readonly #followed = new Set<string>();
  #printed = '';

  /** `folder` is the working directory, and gets the transcript `reader.log`. */
  constructor(host: Host, folder: string, path: string) {
    this.#folder = folder;
    // The PID namespace ends the commands of a loop together with the shell.
    this.#shell = host.spawn(['unshare', '--pid', '--kill-child', '--mount-proc', 'bash', '-e'], {
      cwd: folder,
      env: { PATH: path, NO_COLOR: '1' },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.#shell.stdout?.on('data', (chunk: Buffer) => {
      this.#printed += chunk.toString();
      appendFileSync(join(folder, 'reader.log'), chunk);
    });
  }

  /** Goes on at the top of a page, or reads only the section with this heading. */
  open(page: string, heading?: string): void {
    const text = readText(page);
    const section = text.split(/^## /m).find((part) => part.startsWith(`${heading}\n`));
    this.#blocks = codeBlocksOf(
      heading === undefined ? text : (section ?? assert.fail(`${page} lacks ${heading}`)),
    );
  }

  /** Takes the next block from the page, for the caller to carry out. It has to contain `text`. */
  take(text: string): string {
    const { code } = this.#blocks.shift() ?? assert.fail(`the page has no further block with ${text}`);
    assert.ok(code.includes(text), `the page's next block lacks ${text}:\n${code}`);
    this.#followed.add(code);
    return code;
  }

  /** Runs the next blocks, up to and including the first that contains `text`. */
  async followThrough(text: string): Promise<void> {
    for (;;) {
      const { code, language } = this.#blocks.shift() ?? assert.fail(`no further block has ${text}`);
      assert.equal(language, 'sh', code);
      this.#followed.add(code);
      await this.run(code);
      if (code.includes(text)) return;
    }
  }

  async followToEnd(): Promise<void> {
    while (this.#blocks.length > 0) await this.followThrough('');
  }

  /** Returns what the commands have printed, on either stream. */
  async run(code: string): Promise<string> {
    progress(`$ ${code.split('\n')[0]}`);
    appendFileSync(join(this.#folder, 'reader.log'), `\n$ ${code}\n`);
    writeFileSync(join(this.#folder, 'block.sh'), code);
    this.#printed = '';
    this.#shell.stdin?.write(`. ./block.sh </dev/null 2>&1\necho '${BLOCK_DONE}'\n`);
    const isDone = (): boolean => this.#printed.includes(BLOCK_DONE);
    const isOver = (): boolean => isDone() || this.#shell.exitCode !== null;
    // A timeout fails below, with the block's output.
    await eventually('the block ends', isOver, BLOCK_LIMIT_MS).catch(() => undefined);
    const shown = `${code}\n${this.#printed.slice(-SHOWN_CHARACTERS)}`;
    assert.ok(isDone(), `This block failed or did not end:\n${shown}`);
    for (const text of code.match(/(?<=# prints ).+/g) ?? [])
      assert.ok(this.#printed.includes(text), `This block did not print ${text}:\n${shown}`);
    assert.ok(!/^\S+SubCommandException/m.test(this.#printed), `mqadmin failed in this block:\n${shown}`);
    return this.#printed;
  }

  /** The blocks of the page that have not been taken or run. */
  unfollowedIn(page: string): readonly string[] {
    return codeBlocksOf(readText(page)).flatMap(({ code }) => (this.#followed.has(code) ? [] : code));
  }
}
