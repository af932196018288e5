/**
 * Enumerations that the schemas and the command line share. They are separate from the schemas so that the command
 * line can show its help without loading zod.
 */
export const PERMISSIONS = ['read', 'write', 'readWrite'] as const;
export const WRITE_POLICIES = ['async', 'any-one', 'majority', 'cross-idc', 'all'] as const;
export const ON_SHORTAGE = ['block', 'degrade'] as const;
export const BROKER_KINDS = ['redis', 'http', 'rocketmq'] as const;

/** `local`: as current as the answering node. `linearizable`: reflects every change committed before the request. */
export const CONSISTENCIES = ['local', 'linearizable'] as const;
/** `strict`: only brokers of the client's own IDC. `prefer`: the other IDC as fallback. */
export const NEAR_RULES = ['prefer', 'strict'] as const;

/** `cross-idc`: the sync state set keeps a member outside the master's IDC. `all`: the master alone decides. */
export const BROKER_SET_POLICIES = ['cross-idc', 'all'] as const;
/**
 * Nearness rules for the route of a RocketMQ topic.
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

/** Where the users of Redis servers without an `aclfile` are declared. */
export const USERS_IN = ['main-file', 'include', 'include-except-default'] as const;

/**
 * The failures that `pollux what-if` predicts. `lost`: a process ends, or a whole site falls silent. `linkCut`: two
 * sites cannot reach each other. `diskFull`, `frozen` and `lagging` affect one server. `dnsGone`: no name resolves.
 */
export const FAILURE_KINDS = ['lost', 'linkCut', 'diskFull', 'frozen', 'lagging', 'dnsGone'] as const;

/** The key that declares an IDC's write capacity. Its value is a whole number of bytes a second. */
export const capacityKey = (idc: string): string => `capacity.${idc}`;
