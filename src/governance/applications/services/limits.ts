/** The pace and the bounds of the calls to Alibaba Sentinel clients. */
export const SERVICE_LIMITS = {
  /** The leader compares each host's rules this often, as far as `checksPerSecond` allows, and at once after a change. */
  checkEveryMs: 3_000,
  checksPerSecond: 100,
  callsAtOnce: 32,
  callTimeoutMs: 2_000,
  /** It fits the counters of 6,000 resources, which is the most that Sentinel guards. */
  answerBytes: 4 * 1024 * 1024,
  /** A longer name of a resource is abridged. Every name that a rule or a metric line may have fits. */
  resourceCharacters: 500,
  /** The resources without a rule whose counters the leader keeps: of one host, and with blocked calls of one service. */
  unruledPerHost: 100,
  unruledPerService: 200,
  /** The resources of all services that `/metrics` shows. */
  resourcesMeasured: 2_000,
  /** A heartbeat shows whose an address is for this long. A successor needs longer to start at that address. */
  heartbeatProvesMs: 1_000,
  /** A host that has not answered with the service's rules for this long is forgotten, until its next heartbeat. */
  forgetAfterMs: 600_000,
  /** Sentinel's longer counters cover this time. An alert about calls is cleared this long after its condition last held. */
  countedMs: 60_000,
  judgeEveryMs: 2_000,
  /** The alert about unreadable hosts is cleared after this time, which outlasts the pause between two heartbeats. */
  readAgainMs: 30_000,
  /** The most resources that one alert describes. */
  resourcesNamed: 3,
  /** The time of which calls are shown. They are fetched only while somebody looks, and at most every `trafficEveryMs`. */
  windowMs: 120_000,
  trafficEveryMs: 1_000,
  /** While a host has not seen the resource of some rule, it is asked this often which resources it has seen. */
  seenEveryMs: 5_000,
  /** The lines that one call fetches and that are kept of one host, and the rows of an answer. */
  linesPerCall: 3_000,
  linesPerHost: 12_000,
  rows: 500,
  /** The size of the kept lines of all hosts. A line counts as `lineBytes`, plus the length of its resource's name. */
  keptLinesBytes: 64 * 1024 * 1024,
  lineBytes: 100,
  /** A request for traffic waits this long for the hosts, and then shows what it has. */
  trafficWaitMs: 3_000,
} as const;
