/**
 * Where RocketMQ is tried: three sites, a node at each that brokers and clients take for a name server and a controller,
 * two broker sets of three brokers over two IDCs, and programs of RocketMQ's own libraries at a host of either IDC. Every
 * process has a network of its own. The nodes are ours, or a stock name server and a stock controller each.
 */
import type { Host, Sites } from '../../support/sites.ts';
import type { Tier as PolluxTier } from '../../support/tier.ts';
import type { Agent } from './agent.ts';
import type { Broker } from './broker.ts';
import type { Jars, VERSIONS } from './jars.ts';

export const SITES = ['idc-a', 'idc-b', 'witness'] as const;
export type Site = (typeof SITES)[number];
export type Idc = 'idc-a' | 'idc-b';
export const CLUSTER = 'interop';
export type SetName = 'set-a' | 'set-b';
/** Lines of a properties file, or system properties of a JVM. */
export type Settings = Readonly<Record<string, string | number | boolean>>;
/** What brokers have beside or instead of what `broker.ts` gives them. */
export type BrokerExtras = {
  /** Runs this release instead of `version`. The row fetches its jars. */
  readonly release?: string;
  /** Lines of broker.conf. A function gets the broker's position in its set, from 0. */
  readonly settings?: Settings | ((position: number) => Settings);
  readonly properties?: Settings;
  /** Texts by their path below the broker's home, such as `conf/plain_acl.yml`. */
  readonly files?: Readonly<Record<string, string>>;
  /** Our hook for rate limits is on the broker's class path. */
  readonly hasHook?: boolean;
  /**
   * The broker has our store plug-in and the settings that go with it. The plug-in's jar also brings the hook. In a ground, this is
   * the default for the newest release in controller mode under our nodes.
   */
  readonly hasPlugIn?: boolean;
  /** The broker gets this jar instead of this build's, in its `libFolder`, where a row can replace it. */
  readonly formerJar?: string;
  /** The broker starts with this many topics that nobody uses, which lengthen its registrations. */
  readonly idleTopics?: number;
  /** No controller mode: the first broker is the master with id 0, and the others are its slaves. */
  readonly fixedRoles?: boolean;
};
/** Of brokers: the first one is the first master, and masters go back to its IDC between two rows. */
export type SetPlan = BrokerExtras & {
  readonly name: SetName;
  readonly version: keyof typeof VERSIONS;
  readonly idcs: readonly [Idc, ...Idc[]];
};
/** A majority of either set is in another IDC. */
export const SETS: readonly SetPlan[] = [
  { name: 'set-a', version: 'newest', idcs: ['idc-a', 'idc-a', 'idc-b'] },
  { name: 'set-b', version: 'older', idcs: ['idc-b', 'idc-b', 'idc-a'] },
];
/** Where the clients are that rows look at: not in the IDC of the first set's master, which is the one that is lost. */
export const CLIENT_IDC: Idc = 'idc-b';

/** A small ground that a row brings along instead of the six brokers. It has no topics. */
export type GroundPlan = {
  /** May be empty. */
  readonly sets: readonly SetPlan[];
  /** The row starts the brokers itself, and nothing waits until their sets are whole. */
  readonly startsBrokers?: boolean;
  /** Merged over the configuration of each of our nodes, by top-level key. */
  readonly configuration?: Readonly<Record<string, unknown>>;
  /** Added to the environment of each of our nodes. */
  readonly environment?: Readonly<Record<string, string>>;
  /** A stock tier is one name server, and one controller if a set or `controller` asks for it. */
  readonly stock?: {
    readonly sites?: readonly Site[];
    readonly nameServer?: Settings;
    readonly controller?: Settings;
    readonly jvmOptions?: readonly string[];
    readonly properties?: Settings;
  };
  /** Without `hosts`, one client stands for both IDCs. */
  readonly client?: {
    readonly version?: keyof typeof VERSIONS;
    readonly properties?: Settings;
    readonly hosts?: Readonly<Record<Idc, Host>>;
  };
  /** Options of Node.js for each of our nodes. */
  readonly processOptions?: readonly string[];
  /** The file of the command `pollux` that a node runs at its next start, if that can be another release's. */
  readonly entryOf?: (node: string) => string;
};
/** Called before anything runs; it may write files into the directory. */
export type GroundPlanner = (directory: string, sites: Sites) => GroundPlan | Promise<GroundPlan>;

export type TierNode = {
  readonly name: string;
  readonly site: Site;
  /** host:port. */
  readonly nameServer: string;
  readonly controller: string;
  isRunning(): boolean;
  start(): Promise<void>;
  stop(): Promise<void>;
  /** SIGKILL of everything that is this node. */
  kill(): Promise<void>;
};

export type RocketmqTier = {
  readonly kind: 'pollux' | 'stock';
  readonly nodes: readonly TierNode[];
  /** What the tier is, for people. */
  readonly what: string;
  /** What the operator's own tool asks for; null where there is none. */
  readonly operator: PolluxTier['call'] | null;
  /** Ours with their logs, files and HTTP addresses; null at a stock tier. */
  readonly pollux: PolluxTier | null;
  /** Null where any controller says it to whoever asks. */
  readonly leading: (() => Promise<TierNode>) | null;
  /** Only ours. Returns what loses all nodes with their disks, and restores the backup into new ones. */
  backUp?(): Promise<() => Promise<void>>;
  close(): Promise<void>;
};

export type SetState = {
  readonly master: { readonly id: number; readonly address: string } | null;
  readonly masterEpoch: number;
  readonly inSync: readonly number[];
  /** Of its brokers, by address. */
  readonly ids: ReadonlyMap<string, number>;
};

export type RocketmqGround = {
  readonly sites: Sites;
  readonly jars: Jars;
  /** Of this run; it is gone afterwards. */
  readonly directory: string;
  /** All of them, as clients are given them. */
  readonly nameServers: string;
  readonly tier: RocketmqTier;
  readonly sets: readonly SetPlan[];
  readonly brokers: readonly Broker[];
  readonly agents: Readonly<Record<Idc, Agent>>;
  /** As the leading controller has it; asks nodes that run. */
  state(set: SetName): Promise<SetState>;
  leading(): Promise<TierNode>;
  master(set: SetName): Promise<Broker>;
  /** Asks for this one to be the master, through mqadmin; what it printed. */
  electMaster(to: Broker): Promise<string>;
  /** All is whole, and each master is in its set's first IDC. */
  begin(): Promise<void>;
  /** Every process runs and nothing is cut; does not wait until the sets are whole. */
  repair(): Promise<void>;
  /** Each set, or the named one, has a master and all its brokers in sync, and each node's route shows all of them. */
  whole(only?: SetName): Promise<void>;
  /** The same; of a stock tier, whatever stays out of step is started anew by hand. Names what was. */
  settle(stockRejoinsWithinMs?: number): Promise<readonly string[]>;
  close(): Promise<void>;
};
