# Three nodes on one machine, for trying pollux and for integration tests. It survives the loss of no site.
# docs/guides/containers.md has the commands.
name: pollux

x-node: &node
  image: pollux:0.7.0
  restart: unless-stopped
  # SIGTERM hands leadership over first; that takes up to five seconds.
  stop_grace_period: 15s
  ulimits: { nofile: 131072 }
  environment:
    PEER_SECRET: ${PEER_SECRET:?see docs/guides/containers.md}
    STEERING_SECRET: ${STEERING_SECRET:?see docs/guides/containers.md}
    OPERATOR_TOKEN: ${OPERATOR_TOKEN:?see docs/guides/containers.md}

services:
  pollux-a:
    <<: *node
    hostname: pollux-a
    volumes: ["./site.yaml:/etc/pollux/site.yaml:ro", "pollux-a:/var/lib/pollux"]
    ports: ["127.0.0.1:7400:7400"]
  pollux-b:
    <<: *node
    hostname: pollux-b
    volumes: ["./site.yaml:/etc/pollux/site.yaml:ro", "pollux-b:/var/lib/pollux"]
  pollux-w:
    <<: *node
    hostname: pollux-w
    volumes: ["./site.yaml:/etc/pollux/site.yaml:ro", "pollux-w:/var/lib/pollux"]

volumes:
  pollux-a:
  pollux-b:
  pollux-w:
