/**
 * What `ACL CAT` answers on Redis 7.0, the oldest supported server. Every later server has these commands too, so
 * they are the common ground on which rights are compared. A command with subcommands appears only as its
 * subcommands, such as `acl|list`.
 */
const LISTED: Readonly<Record<string, string>> = {
  admin: `
    acl|deluser acl|dryrun acl|getuser acl|list acl|load acl|log acl|save acl|setuser acl|users bgrewriteaof
    bgsave client|kill client|list client|no-evict client|pause client|unblock client|unpause
    cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports cluster|delslots
    cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget cluster|meet cluster|replicas
    cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot
    cluster|slaves config|get config|resetstat config|rewrite config|set debug failover lastsave
    latency|doctor latency|graph latency|histogram latency|history latency|latest latency|reset module|list
    module|load module|loadex module|unload monitor pfdebug pfselftest psync replconf replicaof role save
    shutdown slaveof slowlog|get slowlog|len slowlog|reset sync`,
  bitmap: `
    bitcount bitfield bitfield_ro bitop bitpos getbit setbit`,
  blocking: `
    blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin xread xreadgroup`,
  connection: `
    asking auth client|caching client|getname client|getredir client|help client|id client|info client|kill
    client|list client|no-evict client|pause client|reply client|setname client|tracking client|trackinginfo
    client|unblock client|unpause command|count command|docs command|getkeys command|getkeysandflags
    command|help command|info command|list echo hello ping quit readonly readwrite reset select wait`,
  dangerous: `
    acl|deluser acl|dryrun acl|getuser acl|list acl|load acl|log acl|save acl|setuser acl|users bgrewriteaof
    bgsave client|kill client|list client|no-evict client|pause client|unblock client|unpause
    cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports cluster|delslots
    cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget cluster|meet cluster|replicas
    cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot
    cluster|slaves config|get config|resetstat config|rewrite config|set debug failover flushall flushdb
    info keys lastsave latency|doctor latency|graph latency|histogram latency|history latency|latest
    latency|reset migrate module|list module|load module|loadex module|unload monitor pfdebug pfselftest
    psync replconf replicaof restore restore-asking role save shutdown slaveof slowlog|get slowlog|len
    slowlog|reset sort sort_ro swapdb sync`,
  fast: `
    append asking auth bitfield_ro bzpopmax bzpopmin dbsize decr decrby discard echo exists expire expireat
    expiretime get getbit getdel getex getset hdel hello hexists hget hincrby hincrbyfloat hlen hmget hmset
    hset hsetnx hstrlen incr incrby incrbyfloat lastsave llen lolwut lpop lpush lpushx mget move multi
    persist pexpire pexpireat pexpiretime pfadd ping pttl publish quit readonly readwrite renamenx reset
    role rpop rpush rpushx sadd scard select setnx sismember smismember smove spop spublish srem strlen
    swapdb time touch ttl type unlink unwatch watch xack xadd xautoclaim xclaim xdel xlen xsetid zadd zcard
    zcount zincrby zlexcount zmscore zpopmax zpopmin zrank zrem zrevrank zscore`,
  geo: `
    geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch
    geosearchstore`,
  hash: `
    hdel hexists hget hgetall hincrby hincrbyfloat hkeys hlen hmget hmset hrandfield hscan hset hsetnx
    hstrlen hvals`,
  hyperloglog: `
    pfadd pfcount pfdebug pfmerge pfselftest`,
  keyspace: `
    copy dbsize del dump exists expire expireat expiretime flushall flushdb keys migrate move
    object|encoding object|freq object|help object|idletime object|refcount persist pexpire pexpireat
    pexpiretime pttl randomkey rename renamenx restore restore-asking scan swapdb touch ttl type unlink`,
  list: `
    blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem
    lset ltrim rpop rpoplpush rpush rpushx sort sort_ro`,
  pubsub: `
    psubscribe publish pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub
    punsubscribe spublish ssubscribe subscribe sunsubscribe unsubscribe`,
  read: `
    bitcount bitfield_ro bitpos dbsize dump exists expiretime geodist geohash geopos georadius_ro
    georadiusbymember_ro geosearch get getbit getrange hexists hget hgetall hkeys hlen hmget hrandfield
    hscan hstrlen hvals keys lcs lindex llen lolwut lpos lrange memory|usage mget object|encoding
    object|freq object|idletime object|refcount pexpiretime pfcount pttl randomkey scan scard sdiff sinter
    sintercard sismember smembers smismember sort_ro srandmember sscan strlen substr sunion touch ttl type
    xinfo|consumers xinfo|groups xinfo|stream xlen xpending xrange xread xrevrange zcard zcount zdiff zinter
    zintercard zlexcount zmscore zrandmember zrange zrangebylex zrangebyscore zrank zrevrange zrevrangebylex
    zrevrangebyscore zrevrank zscan zscore zunion`,
  scripting: `
    eval eval_ro evalsha evalsha_ro fcall fcall_ro function|delete function|dump function|flush
    function|help function|kill function|list function|load function|restore function|stats script|debug
    script|exists script|flush script|help script|kill script|load`,
  set: `
    sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smembers smismember smove sort
    sort_ro spop srandmember srem sscan sunion sunionstore`,
  slow: `
    acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|load acl|log acl|save
    acl|setuser acl|users acl|whoami bgrewriteaof bgsave bitcount bitfield bitop bitpos blmove blmpop blpop
    brpop brpoplpush bzmpop client|caching client|getname client|getredir client|help client|id client|info
    client|kill client|list client|no-evict client|pause client|reply client|setname client|tracking
    client|trackinginfo client|unblock client|unpause cluster|addslots cluster|addslotsrange
    cluster|bumpepoch cluster|count-failure-reports cluster|countkeysinslot cluster|delslots
    cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget cluster|getkeysinslot
    cluster|help cluster|info cluster|keyslot cluster|links cluster|meet cluster|myid cluster|nodes
    cluster|replicas cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch
    cluster|setslot cluster|shards cluster|slaves cluster|slots command|count command|docs command|getkeys
    command|getkeysandflags command|help command|info command|list config|get config|help config|resetstat
    config|rewrite config|set copy debug del dump eval eval_ro evalsha evalsha_ro exec failover fcall
    fcall_ro flushall flushdb function|delete function|dump function|flush function|help function|kill
    function|list function|load function|restore function|stats geoadd geodist geohash geopos georadius
    georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore getrange hgetall hkeys
    hrandfield hscan hvals info keys latency|doctor latency|graph latency|help latency|histogram
    latency|history latency|latest latency|reset lcs lindex linsert lmove lmpop lpos lrange lrem lset ltrim
    memory|doctor memory|help memory|malloc-stats memory|purge memory|stats memory|usage migrate module|help
    module|list module|load module|loadex module|unload monitor mset msetnx object|encoding object|freq
    object|help object|idletime object|refcount pfcount pfdebug pfmerge pfselftest psetex psubscribe psync
    pubsub|channels pubsub|help pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub
    punsubscribe randomkey rename replconf replicaof restore restore-asking rpoplpush save scan script|debug
    script|exists script|flush script|help script|kill script|load sdiff sdiffstore set setbit setex
    setrange shutdown sinter sintercard sinterstore slaveof slowlog|get slowlog|help slowlog|len
    slowlog|reset smembers sort sort_ro srandmember sscan ssubscribe subscribe substr sunion sunionstore
    sunsubscribe sync unsubscribe wait xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy
    xgroup|help xgroup|setid xinfo|consumers xinfo|groups xinfo|help xinfo|stream xpending xrange xread
    xreadgroup xrevrange xtrim zdiff zdiffstore zinter zintercard zinterstore zmpop zrandmember zrange
    zrangebylex zrangebyscore zrangestore zremrangebylex zremrangebyrank zremrangebyscore zrevrange
    zrevrangebylex zrevrangebyscore zscan zunion zunionstore`,
  sortedset: `
    bzmpop bzpopmax bzpopmin sort sort_ro zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard
    zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore
    zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex
    zrevrangebyscore zrevrank zscan zscore zunion zunionstore`,
  stream: `
    xack xadd xautoclaim xclaim xdel xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy
    xgroup|help xgroup|setid xinfo|consumers xinfo|groups xinfo|help xinfo|stream xlen xpending xrange xread
    xreadgroup xrevrange xsetid xtrim`,
  string: `
    append decr decrby get getdel getex getrange getset incr incrby incrbyfloat lcs mget mset msetnx psetex
    set setex setnx setrange strlen substr`,
  transaction: `
    discard exec multi unwatch watch`,
  write: `
    append bitfield bitop blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin copy decr decrby del
    expire expireat flushall flushdb function|delete function|flush function|load function|restore geoadd
    georadius georadiusbymember geosearchstore getdel getex getset hdel hincrby hincrbyfloat hmset hset
    hsetnx incr incrby incrbyfloat linsert lmove lmpop lpop lpush lpushx lrem lset ltrim migrate move mset
    msetnx persist pexpire pexpireat pfadd pfdebug pfmerge psetex rename renamenx restore restore-asking
    rpop rpoplpush rpush rpushx sadd sdiffstore set setbit setex setnx setrange sinterstore smove sort spop
    srem sunionstore swapdb unlink xack xadd xautoclaim xclaim xdel xgroup|create xgroup|createconsumer
    xgroup|delconsumer xgroup|destroy xgroup|setid xreadgroup xsetid xtrim zadd zdiffstore zincrby
    zinterstore zmpop zpopmax zpopmin zrangestore zrem zremrangebylex zremrangebyrank zremrangebyscore
    zunionstore`,
};

function indexByRuleName(): ReadonlyMap<string, ReadonlySet<string>> {
  const index = new Map<string, Set<string>>();
  for (const [category, commands] of Object.entries(LISTED)) {
    for (const command of commands.trim().split(/\s+/)) {
      for (const name of ['@all', `@${category}`, command, command.replace(/\|.*/, '')])
        index.set(name, (index.get(name) ?? new Set<string>()).add(command));
    }
  }
  return index;
}

/** The commands that a rule names, such as `@read`, `client` or `client|list`. */
export const COMMANDS_BY_RULE_NAME = indexByRuleName();
