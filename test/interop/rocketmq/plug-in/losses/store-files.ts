/** A broker's files. A running broker maps them into its memory, so it sees a change at once. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  utimesSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { must } from '../../../../../src/core/primitives/assert.ts';
import { WAIT_LIMIT_MS } from '../../../../support/eventually.ts';
import type { Broker } from '../../broker.ts';
import type { Batch } from './requests.ts';

const FIRST_FILE = '0'.repeat(20);
const QUEUE_ENTRY_BYTES = 20;
/** Where the file `checkpoint` has the confirm offset. */
const CONFIRM_OFFSET_POSITION = 32;
/** In a record with IPv4 addresses, the time of the producer's clock begins this many bytes before the body. */
const BORN_TIME_BEFORE_BODY = 48;

function logFilesOf(broker: Broker): string[] {
  const folder = join(broker.storeDirectory, 'commitlog');
  return readdirSync(folder).map((name) => join(folder, name));
}

function overwrite(file: string, position: number, bytes: Buffer): void {
  const descriptor = openSync(file, 'r+');
  writeSync(descriptor, bytes, 0, bytes.length, position);
  closeSync(descriptor);
}

export const logContains = (broker: Broker, text: string): boolean =>
  logFilesOf(broker).some((file) => readFileSync(file).includes(text));

export const countInLog = (broker: Broker, text: string): number =>
  logFilesOf(broker).reduce((sum, file) => sum + readFileSync(file, 'latin1').split(text).length - 1, 0);

function placeOf(broker: Broker, text: string): { readonly file: string; readonly position: number } {
  const file = logFilesOf(broker).find((one) => readFileSync(one).includes(text));
  if (file === undefined) throw new Error(`the log of ${broker.name} lacks '${text}'`);
  return { file, position: readFileSync(file).indexOf(text) };
}

/** Changes the first byte of this text in the broker's log. */
export function changeByte(broker: Broker, text: string): void {
  const { file, position } = placeOf(broker, text);
  overwrite(file, position, Buffer.from('#'));
}

/** The producer's time in the message whose body begins with this text, or null if the log lacks that message. */
export function bornTimeOf(broker: Broker, body: string): bigint | null {
  for (const file of logFilesOf(broker)) {
    const bytes = readFileSync(file);
    if (bytes.includes(body)) return bytes.readBigInt64BE(bytes.indexOf(body) - BORN_TIME_BEFORE_BODY);
  }
  return null;
}

/** Neither a checksum nor a consume queue covers that time, so only another copy shows this change. */
export function changeBornTime(broker: Broker, body: string): void {
  const { file, position } = placeOf(broker, body);
  overwrite(file, position - BORN_TIME_BEFORE_BODY, Buffer.from([1]));
}

/** Those files of removed bytes that the plug-in has kept, and that contain this text. */
export function keptFilesWith(broker: Broker, text: string): string[] {
  const folder = join(broker.storeDirectory, 'polluxRemoved');
  const files = existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
  return files.filter((file) => readFileSync(file).includes(text));
}

export const removeQueues = ({ storeDirectory }: Broker, topic: string): void =>
  rmSync(join(storeDirectory, 'consumequeue', topic), { recursive: true });

/** Gives a stopped broker a new disk on which it keeps its id. */
export function emptyStore({ storeDirectory }: Broker): void {
  for (const name of readdirSync(storeDirectory))
    if (name !== 'brokerIdentity') rmSync(join(storeDirectory, name), { recursive: true });
}

/** Overwrites the broker's log with zeros from this text to the log's end, as a write to a full disk leaves it. */
export function leaveHole(broker: Broker, text: string, logEnd: number): void {
  const { file, position } = placeOf(broker, text);
  overwrite(file, position, Buffer.alloc(logEnd - Number(basename(file)) - position));
}

/** Takes the last entries out of the consume queue of a stopped broker, as an older copy of that file would. */
export function shortenQueue(broker: Broker, topic: string, from: number, to: number): void {
  const file = join(broker.storeDirectory, 'consumequeue', topic, '0', FIRST_FILE);
  overwrite(file, to * QUEUE_ENTRY_BYTES, Buffer.alloc((from - to) * QUEUE_ENTRY_BYTES));
}

/** Copies a stopped broker's consume queues, whether files or RocksDB. Returns the function that puts the copy in their place. */
export function copyQueues({ storeDirectory }: Broker): () => void {
  const names = readdirSync(storeDirectory).filter((name) => name.startsWith('consumequeue'));
  const copyOf = (name: string): string => join(storeDirectory, `copy-of-${name}`);
  for (const name of names) cpSync(join(storeDirectory, name), copyOf(name), { recursive: true });
  return () => {
    for (const name of names) {
      rmSync(join(storeDirectory, name), { recursive: true });
      renameSync(copyOf(name), join(storeDirectory, name));
    }
  };
}

/** The confirm offset with which the broker would start. */
export const storedConfirmOffset = (broker: Broker): number =>
  Number(readFileSync(join(broker.storeDirectory, 'checkpoint')).readBigInt64BE(CONFIRM_OFFSET_POSITION));

/** The offset of this text in the broker's log. */
export function offsetInLog(broker: Broker, text: string): number {
  const { file, position } = placeOf(broker, text);
  return Number(basename(file)) + position;
}

export function storeConfirmOffset({ storeDirectory }: Broker, offset: number): void {
  const bytes = Buffer.alloc(BigInt64Array.BYTES_PER_ELEMENT);
  bytes.writeBigInt64BE(BigInt(offset));
  overwrite(join(storeDirectory, 'checkpoint'), CONFIRM_OFFSET_POSITION, bytes);
}

/**
 * Locks a stopped broker's store, as a process that is still stopping would. Returns the function that ends the lock.
 * Python takes the lock, because Node.js has no call for the kind that Java respects.
 */
export async function lockStore(broker: Broker): Promise<() => Promise<void>> {
  const script =
    'import fcntl, sys; file = open(sys.argv[1], "r+"); fcntl.lockf(file, fcntl.LOCK_EX); print(flush=True); sys.stdin.read()';
  const holder = spawn('python3', ['-c', script, join(broker.storeDirectory, 'lock')], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  await once(holder.stdout, 'data', { signal: AbortSignal.timeout(WAIT_LIMIT_MS) });
  return async () => {
    holder.stdin.end();
    await once(holder, 'exit');
  };
}

/**
 * Keeps the broker from creating another file of its log, as a lack of inodes or of file descriptors would. A folder takes the
 * file's name. The broker has always created one file ahead. Returns the function that ends the fault.
 */
export function blockNextLogFile(broker: Broker, fileBytes: number): () => void {
  const last = must(logFilesOf(broker).sort().at(-1), 'a log has a file');
  const next = join(
    dirname(last),
    String(Number(basename(last)) + fileBytes).padStart(FIRST_FILE.length, '0'),
  );
  mkdirSync(next);
  return () => rmdirSync(next);
}

/** RocketMQ judges a file's age by the time of its last change. It never deletes the last file. */
export function ageLog(broker: Broker): void {
  for (const file of logFilesOf(broker)) utimesSync(file, 0, 0);
}

/** The lines of the broker's epoch file, as `EPOCH-START`. */
export const epochsOf = (broker: Broker): readonly string[] =>
  readFileSync(join(broker.storeDirectory, 'epochFileCheckpoint'), 'utf8').match(/^\d+-\d+$/gm) ?? [];

const offsetsFileOf = (broker: Broker): string =>
  join(broker.storeDirectory, 'config', 'consumerOffset.json');

/** The consumer offsets with which the broker would start. The text is empty at the moment at which the broker replaces the file. */
export function readOffsetsFile(broker: Broker): string {
  try {
    return readFileSync(offsetsFileOf(broker), 'utf8');
  } catch (error) {
    if (String(error).includes('ENOENT')) return '';
    throw error;
  }
}

export const writeOffsetsFile = (broker: Broker, text: string): void =>
  writeFileSync(offsetsFileOf(broker), text);

/** Whether that text says that the group with the topic's name has read the whole batch. */
export const hasStoredOffset = (offsetsFile: string, { topic, count }: Batch): boolean =>
  offsetsFile.replace(/[\s"]/g, '').includes(`${topic}@${topic}:{0:${count}}`);

/** The time up to which the broker would regard the timers as delivered after a restart. */
export const storedTimerProgressMs = (broker: Broker): number =>
  Number(readFileSync(join(broker.storeDirectory, 'config', 'timercheck')).readBigInt64BE());
