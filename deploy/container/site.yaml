# The configuration of all three containers of compose.yaml. Each finds its own entry by its host name.
node: ${HOSTNAME}
dataDirectory: /var/lib/pollux/data
listen: { http: "0.0.0.0:7400", peer: "0.0.0.0:7401", sentinel: "0.0.0.0:26379" }
sites:
  - { name: idc-a, kind: idc }
  - { name: idc-b, kind: idc }
  - { name: witness, kind: witness }
nodes:
  - name: pollux-a
    site: idc-a
    peer: pollux-a:7401
    http: http://pollux-a:7400
    sentinel: pollux-a:26379
  - name: pollux-b
    site: idc-b
    peer: pollux-b:7401
    http: http://pollux-b:7400
    sentinel: pollux-b:26379
  - name: pollux-w
    site: witness
    peer: pollux-w:7401
    http: http://pollux-w:7400
    sentinel: pollux-w:26379
peerSecret: { environment: PEER_SECRET }
operatorToken: { environment: OPERATOR_TOKEN }
redis:
  steeringSecret: { environment: STEERING_SECRET }
backups: { directory: /var/lib/pollux/backups, intervalSeconds: 3600, keep: 48 }
