import type { ArchiveStore } from '../stores/store.ts';

/** What the parts that write one topic share. */
export type TopicContext = {
  readonly store: ArchiveStore;
  readonly cluster: string;
  readonly topic: string;
  readonly consumerGroup: string;
  /** The topic's folder within the archive. */
  readonly folder: string;
  /** The shortest time between two segments, unless there is a backlog. */
  readonly lingerMs: number;
  readonly log: ArchiverLog;
};

export type ArchiverLog = {
  info(message: string): void;
  /** Warnings about the same `subject` are not repeated for a while. */
  warn(subject: string, message: string): void;
};
