/**
 * Writes lines to a file, a pipe or a terminal without blocking the event loop. A full disk, a stalled reader or a
 * closed pipe neither stalls the node nor ends it. Lines are buffered up to a limit, and further ones are dropped and
 * counted.
 *
 * Pino's own destination is not used, because at exit it waits forever for a full pipe.
 */
import { close, constants, openSync, statSync, write, writeSync } from 'node:fs';
import { LIMITS } from '../core/primitives/limits.ts';

/** The wait before writing to a full pipe again. A reader that is merely slow has emptied the pipe by then. */
const RETRY_FULL_PIPE_MS = 10;
const RETRY_FAILURE_MS = 500;

const { O_APPEND, O_CREAT, O_NOCTTY, O_NONBLOCK, O_RDWR, O_WRONLY } = constants;

export type OutputFigures = { readonly waitingBytes: number; readonly droppedLines: number };

export class LineOutput {
  /** Called at the first failure, and not again until the buffer has been written out. */
  onFailure: (error: Error) => void = () => undefined;
  /** Called once the output has caught up, if lines were dropped. */
  onGap: (droppedLines: number) => void = () => undefined;
  #descriptor: number;
  /** The descriptor of the write that is under way. */
  #writingTo: number | null = null;
  /** The buffered lines, oldest first, without those of the write that is under way. */
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #isBusy = false;
  #hasFailed = false;
  #droppedLines = 0;
  #reportedLines = 0;

  /** A pipe or a terminal has to be non-blocking: a process cannot end while one of its threads waits in a write. */
  constructor(descriptor: number) {
    this.#descriptor = descriptor;
    process.once('exit', () => this.#flush());
  }

  /** `line` ends with its line break. Never waits, and never throws. */
  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#waitingBytes + bytes.length > LIMITS.waitingOutputBytes) {
      this.#droppedLines += 1;
      return;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    if (!this.#isBusy) this.#writeOut(this.#takeAll());
  }

  /** Lines that still wait go to the new descriptor. The former one is closed once no write uses it. */
  switchTo(descriptor: number): void {
    const former = this.#descriptor;
    this.#descriptor = descriptor;
    if (former !== this.#writingTo) close(former, () => undefined);
  }

  figures(): OutputFigures {
    return { waitingBytes: this.#waitingBytes, droppedLines: this.#droppedLines };
  }

  #takeAll(): Buffer {
    return Buffer.concat(this.#waiting.splice(0));
  }

  #writeOut(bytes: Buffer): void {
    this.#isBusy = true;
    const descriptor = this.#descriptor;
    this.#writingTo = descriptor;
    write(descriptor, bytes, (error, written) => {
      this.#writingTo = null;
      if (descriptor !== this.#descriptor) close(descriptor, () => undefined);
      if (error !== null) {
        this.#retry(bytes, error);
        return;
      }
      this.#waitingBytes -= written;
      if (written < bytes.length) this.#writeOut(bytes.subarray(written));
      else if (this.#waiting.length > 0) this.#writeOut(this.#takeAll());
      else this.#caughtUp();
    });
  }

  /** The unwritten rest of a partly written line stays first in the buffer, so that the line ends up whole. */
  #retry(bytes: Buffer, error: NodeJS.ErrnoException): void {
    const isFullPipe = error.code === 'EAGAIN';
    this.#waiting.unshift(bytes);
    const again = (): void => {
      this.#waiting.shift();
      this.#writeOut(bytes);
    };
    setTimeout(again, isFullPipe ? RETRY_FULL_PIPE_MS : RETRY_FAILURE_MS).unref();
    if (isFullPipe || this.#hasFailed) return;
    this.#hasFailed = true;
    this.onFailure(error);
  }

  #caughtUp(): void {
    const unreported = this.#droppedLines - this.#reportedLines;
    this.#isBusy = false;
    this.#hasFailed = false;
    this.#reportedLines = this.#droppedLines;
    if (unreported > 0) this.onGap(unreported);
  }

  /** Writes the buffered lines at exit, in one attempt, because the last lines of a process matter most. */
  #flush(): void {
    try {
      if (this.#waiting.length > 0) writeSync(this.#descriptor, this.#takeAll());
    } catch {
      // There is nowhere left to report this.
    }
  }
}

/** An output that appends to a file. Throws if the file cannot be opened. */
export const fileOutput = (path: string): LineOutput => new LineOutput(openToAppend(path));

export function openToAppend(path: string): number {
  // A named pipe whose reader starts later can only be opened for both directions.
  const access = statSync(path, { throwIfNoEntry: false })?.isFIFO() === true ? O_RDWR : O_WRONLY;
  return openSync(path, access | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY);
}

type StandardStream = 'stdout' | 'stderr';
const standardOutputs: { [Name in StandardStream]?: LineOutput } = {};

/**
 * The shared output for stdout or stderr. There is one for each, so that lines of several writers stay whole and in
 * order.
 */
export function standardOutput(name: StandardStream): LineOutput {
  standardOutputs[name] ??= new LineOutput(nonBlockingDescriptor(name));
  return standardOutputs[name];
}

/**
 * A non-blocking descriptor for stdout or stderr. Node makes a pipe or a socket non-blocking when its stream is first
 * used. It leaves a terminal blocking, so a terminal is opened anew.
 */
function nonBlockingDescriptor(name: StandardStream): number {
  const { fd, isTTY } = process[name];
  try {
    return isTTY ? openSync(`/dev/fd/${fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY) : fd;
  } catch {
    // The terminal belongs to another user. While it is paused, a write blocks one pool thread, but not the node.
    return fd;
  }
}
