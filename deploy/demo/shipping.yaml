# The consumers of this application are too slow at times, and pass its bound.
name: shipping
owner: team-logistics
contact: logistics@example.com
businessLine: logistics
class: S2
bounds:
  backlog: 200
topics:
  parcels:
    queues: { orders-a: 2, orders-b: 2 }
consumerGroups:
  labels:
    topics: [parcels]
