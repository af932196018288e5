/**
 * Enumerations that the schemas and the command line share. They are separate from the schemas so that the command
 * line can show its help without loading zod.
 */
export const PERMISSIONS = ['read', 'write', 'readWrite'] as const;
export const WRITE_POLICIES = ['async', 'any-one', 'majority', 'cross-idc', 'all'] as const;
export const ON_SHORTAGE = ['block', 'degrade'] as const;
export const BROKER_KINDS = ['redis', 'http', 'rocketmq'] as const;

/**
 * How fresh a read is. `local`: it shows the answering node's state, which may lag. `linearizable`: it reflects every
 * change committed before the request.
 */
export const CONSISTENCIES = ['local', 'linearizable'] as const;
/**
 * Which brokers a client may use. `strict`: only those in its own IDC. `prefer`: those in the other IDC too, as a
 * fallback.
 */
export const NEAR_RULES = ['prefer', 'strict'] as const;

/**
 * Rules for a broker set's sync state set. `cross-idc`: it keeps a member outside the master's IDC. `all`: the master
 * chooses the members, as with RocketMQ's own Controller.
 */
export const BROKER_SET_POLICIES = ['cross-idc', 'all'] as const;
/**
 * Which broker sets the route of a RocketMQ topic offers to a client. A set is near if its master is in the client's
 * IDC, and far otherwise.
 * - `prefer`: far broker sets are not writable while a near one takes writes.
 * - `client`: all sets, unless the client runs in zone mode.
 * - `strict`: near sets only.
 * - `everywhere`: all sets, even in zone mode.
 */
export const TOPIC_NEAR_RULES = ['client', 'prefer', 'strict', 'everywhere'] as const;
/** The allocation strategies that come with RocketMQ's client. */
export const STOCK_STRATEGIES = [
  'AVG',
  'AVG_BY_CIRCLE',
  'MACHINE_ROOM',
  'MACHINE_ROOM_NEARBY-AVG',
  'MACHINE_ROOM_NEARBY-AVG_BY_CIRCLE',
] as const;

/** How one change of an apply has ended. */
export const CHANGE_OUTCOMES = ['done', 'begun', 'failed', 'skipped'] as const;

/** Where the users of Redis servers without an `aclfile` are declared. */
export const USERS_IN = ['main-file', 'include', 'include-except-default'] as const;

/**
 * The failures that `pollux what-if` predicts. `lost`: a process ends, or a whole site falls silent. `linkCut`: two
 * sites cannot reach each other. `diskFull`, `frozen` and `lagging` affect one server. `dnsGone`: no name resolves.
 */
export const FAILURE_KINDS = ['lost', 'linkCut', 'diskFull', 'frozen', 'lagging', 'dnsGone'] as const;

/**
 * The key under which the key-value store holds an IDC's write capacity. Its value is a whole number of bytes a second.
 */
export const capacityKey = (idc: string): string => `capacity.${idc}`;
