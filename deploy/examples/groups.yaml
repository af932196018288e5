# `pollux group apply groups.yaml --plan` shows what this file would change. docs/reference/groups-file.md lists every key.
cluster: default
groups:
  orders-a:
    use: queue
    owner: team-shop
    labels: { class: gold }
    # Each server is written as [ID=]HOST:PORT@SITE[,priority=N][,replication=HOST:PORT][,announced=HOST:PORT]
    servers:
      - 10.1.0.11:6379@idc-a
      - 10.2.0.11:6379@idc-b
      - 10.2.0.12:6379@idc-b
    # Settings of redis.conf that all servers get, as with `pollux group align --set`.
    redis: { maxmemory: 8gb, appendonly: yes }
    # How the nodes log in at the servers. It is read only when the group is first declared. Paths begin at this file's folder.
    access: { passwordFile: secrets/orders }
  sessions:
    servers: [10.1.0.21:6379@idc-a, 10.2.0.21:6379@idc-b]
    policy: any-one
    onShortage: degrade
    timeFenceSeconds: 0
    detectionMs: 2000
    patienceMs: 5000
    cooldownMs: 60000
    usersIn: main-file
  # Brokers of your own, which send heartbeats.
  logs:
    kind: http
    servers: [10.1.0.31:9000@idc-a, 10.2.0.31:9000@idc-b]
