# The configuration of one node of three. Copy it to each site, and change only `node` and `listen`.
# Check it with `pollux serve --check --config FILE`. docs/reference/configuration.md describes every key.

# Which of `nodes` this process is.
node: pollux-a

# The node's Raft log and votes. A node that has lost this directory needs `pollux member replace`.
dataDirectory: /var/lib/pollux

# Two IDCs host brokers and clients; the witness only votes.
sites:
  - { name: idc-a, kind: idc }
  - { name: idc-b, kind: idc }
  - { name: witness, kind: witness }

# The nodes that found the tier: 1, 3 or 5. `pollux member` changes them later.
# Each address is the one that others connect to: `peer` for nodes, `http` for operators and the SDK, `sentinel` for
# Sentinel clients, and `rocketmq` for RocketMQ brokers and clients.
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

# The local addresses to listen on.
listen:
  http: 10.1.0.5:7400
  peer: 10.1.0.5:7401
  # Leave this out if you have no Sentinel clients.
  sentinel: 10.1.0.5:26379
  # Leave this out if you have no RocketMQ. This listener has no login, unless you set `rocketmq.signatures`.
  rocketmq: 10.1.0.5:9876

# The same on all nodes: openssl rand -base64 32. A secret is a file, or { environment: NAME_OF_A_VARIABLE }.
peerSecret: { file: /etc/pollux/peer-secret }

# TLS at all ports; `pollux secure certificate` makes the files (docs/guides/tls.md). With it, the URLs above begin with https.
# tls: { caFile: ca.pem, certificateFile: pollux-a.pem, keyFile: pollux-a.key, mode: enforcing }

# Without these, anybody who reaches a port reads the tier's state (docs/guides/tokens.md).
# access: { readsNeedToken: true, sessionsNeedSecret: true }

# The first operator token. By default the founding node generates one, and keeps it in its data directory.
# operatorToken: { file: /etc/pollux/operator-token }

# Without this section the node neither watches nor controls Redis.
redis:
  # The same on all nodes. The passwords of pollux's own users on the servers are derived from it.
  steeringSecret: { file: /etc/pollux/steering-secret }
  # The account that prepares a server for pollux; without it `default` is used, with `applicationPassword`.
  # admin: { username: admin, password: { file: /etc/pollux/redis-admin } }
  # The password of the Redis user `default`. Leave it out if there is none.
  # applicationPassword: { file: /etc/pollux/redis-application }
  # Sends these logins, even without TLS, to a server that has lost pollux's users (docs/guides/reaching-servers.md#server-identity).
  # trustAddresses: true
  # The login of real Sentinels, where they ask for one: only for `pollux group adopt`.
  # sentinels: { password: { file: /etc/pollux/sentinels } }
  # Renewed files need no restart. For certificates without the server's name: docs/guides/reaching-servers.md.
  # tls: { caFile: /etc/pollux/redis-ca.pem, certificateFile: /etc/pollux/redis.pem, keyFile: /etc/pollux/redis.key }
  probeIntervalMs: 100

# The users of the Sentinel listener, and the groups that each sees. A client that does not log in is `default`, and sees
# every group unless `default` is restricted here. A user with `idc` sees only the slaves in that IDC. Commands that change
# something need an operator token as the password.
sentinel:
  users:
    # - { name: shop, password: { file: /etc/pollux/shop }, groups: ["orders-*"], idc: idc-a }
    - { name: default, groups: ["*"] }

# Without these the RocketMQ listener is as open as a stock name server; see docs/guides/configuration.md#listeners. The same on all nodes.
rocketmq:
  # Hosts whose mqadmin may delete topics, move masters and the like.
  operatorRanges: [10.1.0.0/24, 10.2.0.0/24]
  # An account for those requests, which mqadmin reads from its conf/tools.yml (docs/guides/rocketmq-security.md).
  # signatures:
  #   requiredFor: [operators]
  #   accounts: [{ accessKey: mqadmin, secretKey: { file: /etc/pollux/mqadmin-secret }, role: operator }]
  # The brokers' networks. A new broker joins only from them, and the node connects to no broker outside them.
  brokerRanges: [10.1.0.0/16, 10.2.0.0/16]
  # For brokers with ACL, and for those that enforce TLS (docs/guides/rocketmq-security.md).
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
  # A topic leaves the routes once its master registers without it (docs/guides/rocketmq-topics.md).
  deleteTopicWithBrokerRegistration: false
  # The longest pollNameServerInterval of your producers. An evacuation closes a broker set for writes, and waits this long
  # before it moves the master (docs/guides/rocketmq-near.md).
  clientPollMs: 30000

# Where people open the console, beside the nodes' own URLs: a proxy, a load balancer, another name (docs/guides/configuration.md#listeners).
console:
  origins: [] # such as ["https://pollux.example.com"]

# The IDC of clients that do not state one. The longest prefix wins.
addressRanges:
  - { range: 10.1.0.0/16, idc: idc-a }
  - { range: 10.2.0.0/16, idc: idc-b }

# The same on all nodes. If a round trip between two sites takes longer than 60 ms, raise the timeout to ten such round trips.
consensus:
  electionTimeoutMs: 500
  heartbeatIntervalMs: 50
  # The fraction of the timeout by which two clocks may drift apart during it. It shortens the leader's lease.
  clockDriftRatio: 0.1
  # The node takes a snapshot and compacts its log after this many entries.
  entriesBeforeSnapshot: 50000

# Scheduled backups. Copy them to another machine (docs/guides/backup.md).
backups: { directory: /var/lib/pollux/backups, intervalSeconds: 3600, keep: 48 }

# JSON lines; without `file` to standard error.
log:
  level: info
  # file: /var/lib/pollux/pollux.log
