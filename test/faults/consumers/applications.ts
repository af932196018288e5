/** Starts applications as processes, and reads the log files that they keep. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { TOPIC } from '../../support/ground.ts';
import { LOOPBACK, type Machine } from '../../support/machine.ts';
import { repositoryRoot } from '../../support/repository.ts';
import type { Tier } from '../../support/tier.ts';
import { type ApplicationTask, type Instruction, type LogLine, logLineSchema } from './log.ts';

const PROGRAM = join(repositoryRoot, 'dist/test/faults/processes/logging-application.js');

export type Application = {
  /** Resolves once the application has done it. */
  instruct(instruction: Instruction): Promise<void>;
  /** SIGCONT. */
  resume(): void;
};

export class Applications {
  readonly #tier: Tier;
  readonly #started: { readonly child: ChildProcess; readonly file: number; unfinishedLine: string }[] = [];
  readonly #lines: LogLine[] = [];

  constructor(tier: Tier) {
    this.#tier = tier;
    // A suspended application does not notice that its parent has gone.
    process.once('exit', () => this.close());
  }

  start(
    role: Omit<ApplicationTask, 'nodes' | 'topic' | 'logFile'>,
    machine: Machine = LOOPBACK,
  ): Application {
    const logFile = join(this.#tier.directory, `application-${this.#started.length}.log`);
    const task: ApplicationTask = { ...role, nodes: this.#tier.urls, topic: TOPIC, logFile };
    const [command = '', ...words] = machine.command([process.execPath, PROGRAM, JSON.stringify(task)]);
    const child = spawn(command, words, {
      cwd: repositoryRoot,
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    this.#started.push({ child, file: openSync(logFile, 'a+'), unfinishedLine: '' });
    return {
      instruct: async (instruction) => {
        child.send(instruction);
        await once(child, 'message', { signal: AbortSignal.timeout(WAIT_LIMIT_MS) });
      },
      resume: () => child.kill('SIGCONT'),
    };
  }

  /** The lines of all applications since that moment, in no particular order. */
  log(fromMs = 0): LogLine[] {
    for (const application of this.#started) {
      const lines = (application.unfinishedLine + readFileSync(application.file, 'utf8')).split('\n');
      application.unfinishedLine = lines.pop() ?? '';
      for (const line of lines) this.#lines.push(logLineSchema.parse(JSON.parse(line)));
    }
    return this.#lines.filter(({ atMs }) => atMs >= fromMs);
  }

  close(): void {
    for (const { child, file } of this.#started.splice(0)) {
      child.kill('SIGKILL');
      closeSync(file);
    }
  }
}
