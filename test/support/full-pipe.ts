/** A named pipe that is full, with a reader that reads only when a test says so. */
import { execFileSync } from 'node:child_process';
import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import type { TestContext } from 'node:test';

const PAGE_BYTES = 4_096;

function untilItWouldWait(step: () => void): void {
  try {
    for (;;) step();
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'EAGAIN')) throw error;
  }
}

/** Returns what empties the pipe, and answers all that others have written to it so far. */
export function fullPipe(t: TestContext, path: string): () => string {
  execFileSync('mkfifo', [path]);
  const pipe = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  t.after(() => closeSync(pipe));
  const page = Buffer.alloc(PAGE_BYTES, ' ');
  untilItWouldWait(() => writeSync(pipe, page));
  let text = '';
  return () => {
    untilItWouldWait(() => {
      text += page.toString('latin1', 0, readSync(pipe, page));
    });
    return text.trimStart();
  };
}
