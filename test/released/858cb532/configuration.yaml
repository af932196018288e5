# Every key that a node's configuration has; `secret` and `certificate.pem` stand beside it where it is checked.
node: pollux-a
join: false
dataDirectory: data
sites:
  - { name: idc-a, kind: idc }
  - { name: idc-b, kind: idc }
  - { name: witness, kind: witness }
nodes:
  - name: pollux-a
    site: idc-a
    peer: 127.0.0.1:7401
    http: http://127.0.0.1:7400
    sentinel: 127.0.0.1:26379
    rocketmq: 127.0.0.1:9876
  - { name: pollux-b, site: idc-b, peer: 127.0.0.1:7411, http: http://127.0.0.1:7410 }
  - { name: pollux-w, site: witness, peer: "[::1]:7421", http: https://node-w:7420 }
listen:
  http: 127.0.0.1:7400
  peer: 127.0.0.1:7401
  sentinel: 127.0.0.1:26379
  rocketmq: 127.0.0.1:9876
peerSecret: { file: secret }
# This key excludes `operatorToken:`, which the files of 793f217 and 1464884 have.
operatorTokenSha256: abababababababababababababababababababababababababababababababab
tls:
  caFile: certificate.pem
  certificateFile: certificate.pem
  keyFile: certificate.pem
  mode: permissive
  http: permissive
  sentinel: enforcing
  rocketmq: enforcing
access:
  readsNeedToken: true
  sessionsNeedSecret: true
  enforceGrants: true
  loginProxy:
    ranges: [10.1.0.9]
    userHeader: X-Forwarded-User
    groupsHeader: X-Forwarded-Groups
    roles:
      - { group: platform, role: operator }
      - { group: team-shop, role: owner, scope: [shop] }
  rates: { perAddress: 5000, perToken: 10000, unlimitedRanges: [10.1.0.0/24] }
  recoveryToken: { file: secret }
redis:
  steeringSecret: { file: secret }
  admin: { username: admin, password: { file: secret } }
  applicationPassword: { environment: RELEASED_SECRET }
  sentinels: { username: default, password: { file: secret } }
  tls: { caFile: certificate.pem, certificateFile: certificate.pem, keyFile: certificate.pem, serverName: redis, verifyName: true }
  trustAddresses: false
  probeIntervalMs: 100
sentinel:
  users:
    - { name: shop, password: { file: secret }, groups: ["orders-*"], idc: idc-a }
    - { name: default }
rocketmq:
  operatorRanges: [10.1.0.0/24, 10.2.0.7]
  brokerRanges: [10.1.0.0/16, "fd00:1::/32"]
  orderMessageEnable: true
  deleteTopicWithBrokerRegistration: true
  clientPollMs: 30000
  signatures:
    requiredFor: [operators, brokers]
    accounts:
      - { accessKey: mqadmin, secretKey: { file: secret }, role: operator }
  listenerTls:
    mode: enforcing
    certificateFile: certificate.pem
    keyFile: certificate.pem
    caFile: certificate.pem
    clientCertificates: optional
  brokers:
    account: { accessKey: pollux-nodes, secretKey: { file: secret } }
    tls: { caFile: certificate.pem, certificateFile: certificate.pem, keyFile: certificate.pem, serverName: broker, verifyName: false }
  clusters:
    - { name: plain, account: false, tls: false }
    - { name: trial, tls: { verifyCertificate: false } }
kafka:
  clusters:
    - name: events
      cluster: default
      tls: { caFile: certificate.pem, certificateFile: certificate.pem, keyFile: certificate.pem, serverName: kafka, verifyName: true }
      sasl: { mechanism: SCRAM-SHA-512, username: pollux, password: { file: secret } }
      trustAddresses: false
governance:
  webhooks:
    allowedHosts: [alerts.example.com]
    timeoutMs: 5000
    operators: { environment: RELEASED_WEBHOOK }
    consoleUrl: https://pollux.example.com
  probes: { enabled: true, intervalSeconds: 5, slowMs: 800, brokerSets: all }
  report:
    directory: reports
    intervalSeconds: 604800
    keep: 26
    idleSeconds: 600
    sdk: { oldest: 0.2.0, barred: [0.1.0] }
    rocketmq: { oldest: 4.9.0, barred: [5.1.0] }
  services: { allowedRanges: [10.1.0.0/16], natRanges: [10.1.0.1] }
console:
  origins: [https://pollux.example.com]
backups: { directory: backups, intervalSeconds: 3600, keep: 48 }
addressRanges:
  - { range: 10.1.0.0/16, idc: idc-a }
  - { range: "fd00:1::/32", idc: idc-b }
consensus:
  electionTimeoutMs: 500
  heartbeatIntervalMs: 50
  clockDriftRatio: 0.1
  entriesBeforeSnapshot: 50000
log:
  level: debug
  file: pollux.log
