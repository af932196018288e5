# yaml-language-server: $schema=application.schema.json
# `pollux apply application.yaml --plan` shows what this file would change. docs/guides/applications.md explains it.
name: checkout
owner: team-checkout # Alertmanager routes alerts by this label
contact: checkout-oncall@example.com
businessLine: retail
class: S1 # S1 is the most important, and has the strictest alerts

bounds: # these override the class's bounds
  age: 2m
  imbalance: off

topics:
  payments:
    queues: { orders-a: 4, orders-b: 4 } # on each broker group (Redis Streams) or broker set (RocketMQ)
    bounds:
      productionIdle: 10m
    limits:
      perSecond: 5000 # of all producers together; docs/guides/rate-limits.md

consumerGroups:
  billing:
    topics: [payments]
    bounds:
      backlog: 5000

# Optional. Environments are applied in this order, and override the settings above.
environments:
  test:
    nodes: [https://pollux.test.example.com:7400] # its token is in POLLUX_TOKEN_OF_TEST
    class: S4
    topics:
      payments:
        queues: { test-a: 1 }
  production:
    nodes: [https://pollux-a.example.com:7400, https://pollux-b.example.com:7400]
    webhook: https://alerts.example.com/checkout
