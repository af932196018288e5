/** What applications are told to do, and what they write into their own log files. Times are of the machine's monotonic clock. */
import { z } from 'zod';

export const applicationTaskSchema = z.object({
  nodes: z.array(z.string()).readonly(),
  idc: z.string(),
  topic: z.string(),
  logFile: z.string(),
  /** One consumer for each name. None is told of another. */
  members: z.array(z.string()).readonly().default([]),
  sendsPerSecond: z.number().default(0),
});

export const instructionSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('stopSending') }),
  z.object({ kind: z.literal('handleIn'), durationMs: z.number() }),
  /** The next handler stops its own process with SIGSTOP. */
  z.object({ kind: z.literal('suspend') }),
]);

const event = { id: z.string(), idc: z.string(), group: z.string(), atMs: z.number() };

export const logLineSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('acknowledged'), ...event }),
  /** Written when a handler ends, at `atMs`. */
  z.object({
    kind: z.literal('handling'),
    ...event,
    queue: z.number(),
    member: z.string(),
    generation: z.number(),
    beganMs: z.number(),
    /** False where the handler gave up, because its signal was aborted. */
    isDone: z.boolean(),
  }),
]);

export type ApplicationTask = z.input<typeof applicationTaskSchema>;
export type Instruction = z.infer<typeof instructionSchema>;
export type LogLine = z.infer<typeof logLineSchema>;
export type Handling = Extract<LogLine, { kind: 'handling' }>;

export const handlingsIn = (log: readonly LogLine[]): Handling[] =>
  log.filter((line) => line.kind === 'handling');
export const queueOf = ({ group, queue }: Handling): string => `${group}/${queue}`;

/** The last `count` handlings of each queue that has had so many. */
export function latestOfEachQueue(log: readonly LogLine[], count: number): Handling[] {
  const queues = new Map<string, Handling[]>();
  for (const handling of handlingsIn(log).sort((one, other) => other.atMs - one.atMs)) {
    const latest = queues.get(queueOf(handling)) ?? [];
    if (latest.length < count) queues.set(queueOf(handling), [...latest, handling]);
  }
  return [...queues.values()].filter(({ length }) => length === count).flat();
}
