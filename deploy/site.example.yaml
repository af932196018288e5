# One node of three: copy this file to each site and change `node` and `listen`; everything else is the same on all.
# `pollux serve --check --config FILE` says whether it can be used. Unknown keys are refused. Relative paths are
# relative to this file.

# Which of `nodes` this process is.
node: pollux-a

# Votes and the log are kept here. It belongs to this node for good: a node that comes back without it is refused.
dataDirectory: /var/lib/pollux

# Two IDCs host brokers and clients; the witness only votes.
sites:
  - { name: idc-a, kind: idc }
  - { name: idc-b, kind: idc }
  - { name: witness, kind: witness }

# An odd number, the same on all nodes. Names and sites count at the founding of the tier; later only the addresses do.
# `peer` is where the other nodes reach a node, `http` where clients and operators do, `sentinel` where clients of Redis
# Sentinel do: they are told of the other nodes by it. `rocketmq` is where RocketMQ brokers and clients do; left out, they
# are told the address at which they came in, which is right unless that is translated on the way.
nodes:
  - name: pollux-a
    site: idc-a
    peer: 10.1.0.5:7401
    http: http://10.1.0.5:7400
    sentinel: 10.1.0.5:26379
    rocketmq: 10.1.0.5:9876
  - name: pollux-b
    site: idc-b
    peer: 10.2.0.5:7401
    http: http://10.2.0.5:7400
    sentinel: 10.2.0.5:26379
    rocketmq: 10.2.0.5:9876
  - name: pollux-w
    site: witness
    peer: 10.3.0.5:7401
    http: http://10.3.0.5:7400
    sentinel: 10.3.0.5:26379
    rocketmq: 10.3.0.5:9876

# Where this process listens; loopback unless said otherwise. The peer port is authenticated, but not encrypted: keep
# it in a network that the tier trusts.
listen:
  http: 10.1.0.5:7400
  peer: 10.1.0.5:7401
  # Without it this node has no listener for clients of Redis Sentinel.
  sentinel: 10.1.0.5:26379
  # Without it this node has no listener for brokers and clients of RocketMQ. There is no login at that listener, as at a stock
  # name server: keep it in a network that the tier trusts.
  rocketmq: 10.1.0.5:9876

# The same on all nodes: openssl rand -base64 32. A secret is a file, or { environment: NAME_OF_A_VARIABLE }.
peerSecret: { file: /etc/pollux/peer-secret }

# Without this, the node that founds the tier makes a token and keeps it in its data directory. It counts only then.
# operatorToken: { file: /etc/pollux/operator-token }

# Without this section the node neither watches nor steers Redis.
redis:
  # The same on all nodes; the passwords of pollux's own users on the servers follow from it.
  steeringSecret: { file: /etc/pollux/steering-secret }
  # The account that prepares a server for pollux; without it `default` is used, with `applicationPassword`.
  # admin: { username: admin, password: { file: /etc/pollux/redis-admin } }
  # What applications log in with as `default`; leave it out where they need no password.
  # applicationPassword: { file: /etc/pollux/redis-application }
  # Sends these logins unasked, also without TLS, to a server whose file was put back (docs/guides/server-identity.md).
  # trustAddresses: true
  # The login of real Sentinels, where they ask for one: only for `pollux group adopt`.
  # sentinels: { password: { file: /etc/pollux/sentinels } }
  # Renewed files need no restart. For certificates without the server's name: docs/guides/reaching-servers.md.
  # tls: { caFile: /etc/pollux/redis-ca.pem, certificateFile: /etc/pollux/redis.pem, keyFile: /etc/pollux/redis.key }
  probeIntervalMs: 100

# Who may ask at the Sentinel listener, and what exists for them. Without a user `default`, who does not log in may look at
# everything, whatever other users there are; give `default` a password where everybody has to log in. A user of an IDC
# is told of the slaves there only. Changes take an operator token as the password, whatever the user.
sentinel:
  users:
    # - { name: shop, password: { file: /etc/pollux/shop }, groups: ["orders-*"], idc: idc-a }
    - { name: default, groups: ["*"] }

# Without these the RocketMQ listener is as open as a stock name server; see listeners.md. The same on all nodes.
rocketmq:
  # Hosts whose mqadmin may delete topics, move masters and the like.
  operatorRanges: [10.1.0.0/24, 10.2.0.0/24]
  # Where brokers stand. The node connects to no registered address outside, and cannot fail such a broker over.
  brokerRanges: [10.1.0.0/16, 10.2.0.0/16]
  # For brokers with ACL, and for those that enforce TLS (rocketmq-security.md).
  # brokers:
  #   account: { accessKey: pollux-nodes, secretKey: { file: /etc/pollux/rocketmq-secret-key } }
  #   tls: { caFile: /etc/pollux/rocketmq-ca.pem, serverName: broker.example.com }
  # Clusters that need another account or other TLS, by brokerClusterName.
  # clusters:
  #   - { name: legacy, tls: false }
  # TLS on the port of listen.rocketmq; `enforcing` refuses plain text. With caFile, clients need certificates.
  # listenerTls: { mode: permissive, certificateFile: /etc/pollux/rocketmq.pem, keyFile: /etc/pollux/rocketmq.key }
  # As at a stock name server: producers of ordered topics keep to the queues of `mqadmin updateOrderConf`.
  orderMessageEnable: false
  # A topic leaves the routes once its master registers without it (rocketmq-topics.md).
  deleteTopicWithBrokerRegistration: false
  # The longest pollNameServerInterval of your producers. An evacuation closes a broker set for writes, and waits this long
  # before it moves the master (rocketmq-near.md).
  clientPollMs: 30000

# Where people open the console, beside the nodes' own URLs: a proxy, a load balancer, another name (listeners.md).
console:
  origins: [] # such as ["https://pollux.example.com"]

# Clients that do not say their IDC are placed by their address; the longest range wins.
addressRanges:
  - { range: 10.1.0.0/16, idc: idc-a }
  - { range: 10.2.0.0/16, idc: idc-b }

# The same on all nodes. Raise the timeout where a message between the sites takes longer than 20 ms.
consensus:
  electionTimeoutMs: 500
  heartbeatIntervalMs: 50
  # Share of the timeout by which two clocks may come apart within it; it shortens a leader's lease.
  clockDriftRatio: 0.1
  # A snapshot is taken, and the log cut, after so many entries.
  entriesBeforeSnapshot: 50000

# Backups that this node takes by itself; copy them to another machine (backup.md).
backups: { directory: /var/lib/pollux/backups, intervalSeconds: 3600, keep: 48 }

# JSON lines; without `file` to standard error.
log:
  level: info
  # file: /var/lib/pollux/pollux.log
