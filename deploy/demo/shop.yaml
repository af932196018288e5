# The topic exists before this file is applied, so the application adopts it.
name: shop
owner: team-orders
contact: orders@example.com
businessLine: retail
class: S1
topics:
  orders:
    queues: { orders-a: 4, orders-b: 4 }
consumerGroups:
  billing:
    topics: [orders]
