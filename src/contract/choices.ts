/**
 * Values of which one is chosen, for the schemas and for tools that offer them. They stand apart from the schemas, because
 * a command line shows its help without loading zod.
 */
export const PERMISSIONS = ['read', 'write', 'readWrite'] as const;
export const WRITE_POLICIES = ['async', 'any-one', 'majority', 'cross-idc', 'all'] as const;
export const ON_SHORTAGE = ['block', 'degrade'] as const;
export const BROKER_KINDS = ['redis', 'http', 'rocketmq'] as const;

/** `local`: as new as the node that answers. `linearizable`: at least as new as the moment of asking. */
export const CONSISTENCIES = ['local', 'linearizable'] as const;
/** `strict`: only brokers of the client's own IDC. `prefer`: the other IDC as fallback. */
export const NEAR_RULES = ['prefer', 'strict'] as const;

/** `cross-idc`: the sync state set keeps a member outside the master's IDC. `all`: it is whatever the master says. */
export const BROKER_SET_POLICIES = ['cross-idc', 'all'] as const;
/**
 * Which broker sets the route of a RocketMQ topic lists. `client`: near ones if the client asks for its zone, else all.
 * `prefer`: near ones to every client whose IDC is known. Both: all of them where none near has a master. `strict`: near
 * ones only. `everywhere`: all, whatever the client asks for.
 */
export const TOPIC_NEAR_RULES = ['client', 'prefer', 'strict', 'everywhere'] as const;
/** Strategies that RocketMQ's clients bring along. */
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
 * What `pollux what-if` can be asked. `lost`: a process ends, or a whole site falls silent. `linkCut`: two sites do not
 * reach each other. The next three strike one server. `dnsGone`: no name is resolved any more.
 */
export const FAILURE_KINDS = ['lost', 'linkCut', 'diskFull', 'frozen', 'lagging', 'dnsGone'] as const;

/** The key-value that declares what an IDC can carry, as a whole number of bytes a second. */
export const capacityKey = (idc: string): string => `capacity.${idc}`;
