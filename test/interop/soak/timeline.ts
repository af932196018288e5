/**
 * The record of a soak run, and all that its judge knows. Times are milliseconds since the witnesses started. A *holder* is
 * a Redis group or a RocketMQ broker set.
 */

export type Write = {
  /** When the client had the result. */
  readonly atMs: number;
  readonly witness: string;
  /** Where the client runs. */
  readonly idc: string;
  /** Null for the gateway, which chooses the group itself. */
  readonly holder: string | null;
  readonly number: number;
  /** `degraded`: a Redis write has the copies that its group needs now, but fewer than the fixed count for `WAIT`. */
  readonly outcome: 'acknowledged' | 'degraded' | 'failed';
  readonly error: string;
};

export type SeenAlert = {
  readonly id: string;
  readonly name: string;
  readonly isCritical: boolean;
  /** The name of the holder, node or IDC that the alert is about. */
  readonly about: string;
  /** The id of the alert that this one is shown beneath. */
  readonly causedBy: string | null;
  readonly message: string;
};

/** A call about a critical alert that the operators' receiver got. */
export type PagerCall = Pick<SeenAlert, 'id' | 'name' | 'about' | 'message'> & {
  readonly atMs: number;
  /** False for the call that resolves the page. */
  readonly isRaised: boolean;
  /** The holders that the page lists as taking no writes. */
  readonly stopped: readonly string[];
};

export type Procedure = {
  /** `masterChange` is a failover or a planned move. `drill` is an evacuation or a return. */
  readonly kind: 'masterChange' | 'drill' | 'rotation' | 'queueChange';
  /** The holder, the id of the drill or rotation, or the topic. */
  readonly name: string;
};

/** What the leader told its operator at one moment. There is no sample while no leader answers. */
export type StatusSample = {
  readonly atMs: number;
  readonly leader: string;
  readonly commitIndex: number;
  readonly isCritical: boolean;
  readonly alerts: readonly SeenAlert[];
  readonly procedures: readonly Procedure[];
  /** An operator may switch these off, so their loss is no failure. */
  readonly drainedIdcs: readonly string[];
  /** The IDC of each holder's master. */
  readonly masterIdcs: Readonly<Record<string, string | null>>;
  /** The address of each holder's master. */
  readonly masters: Readonly<Record<string, string | null>>;
};

export type Fault = {
  readonly fromMs: number;
  /** When the repair was complete. */
  readonly untilMs: number;
  /** When the repair began. */
  readonly repairMs: number;
  readonly what: string;
  /** The holders, nodes and IDCs about which this fault justifies a critical alert. */
  readonly affects: readonly string[];
  readonly lostIdc?: string;
  readonly breaksMajority?: boolean;
};

export type ResourceSample = {
  readonly atMs: number;
  readonly node: string;
  readonly pid: number;
  readonly residentMiB: number;
  /** Null if the node has not reported it since the last sample. */
  readonly liveHeapMiB: number | null;
  readonly openFiles: number;
};

export type Note = { readonly atMs: number; readonly text: string };

export type Timeline = {
  readonly holders: readonly string[];
  readonly writes: Write[];
  readonly statuses: StatusSample[];
  readonly calls: PagerCall[];
  readonly faults: Fault[];
  readonly resources: ResourceSample[];
  /** What the run did, for people. */
  readonly notes: Note[];
  /** What did not end or recover although every fault was repaired. */
  readonly stuck: Note[];
  /** The numbers of each witness's writes that were read back at the end. Null if they could not be read. */
  readBack: Readonly<Record<string, readonly number[]>> | null;
  endMs: number;
};

export const emptyTimeline = (holders: readonly string[]): Timeline => ({
  holders,
  writes: [],
  statuses: [],
  calls: [],
  faults: [],
  resources: [],
  notes: [],
  stuck: [],
  readBack: null,
  endMs: 0,
});

export const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
