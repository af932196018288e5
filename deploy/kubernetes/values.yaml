# docs/guides/kubernetes.md says how to install and run this chart.
image: pollux:0.7.0
imagePullSecrets: []

# Each entry runs one pollux node, as the pod RELEASE-KEY-0, where KEY is a, b or w. `zone` is required: the pod runs only
# on machines whose label `zoneLabel` has this value.
sites:
  a: { name: idc-a, kind: idc, zone: "" }
  b: { name: idc-b, kind: idc, zone: "" }
  w: { name: witness, kind: witness, zone: "" }
zoneLabel: topology.kubernetes.io/zone

# An existing Secret with PEER_SECRET, STEERING_SECRET and OPERATOR_TOKEN, and with REDIS_PASSWORD if `redis` is enabled.
# The chart makes no secret, because a new steering secret would lock pollux out of its servers.
existingSecret: pollux

tls:
  # The mode is enforcing, permissive or disabled. Each node reads ca.crt, tls.crt and tls.key from the Secret RELEASE-KEY-tls.
  mode: enforcing
  # With an issuer, such as { name: company, kind: ClusterIssuer }, cert-manager makes those Secrets, and the gateways' too.
  issuerRef: {}

# These settings override the configuration that the chart writes for the nodes; see docs/reference/configuration.md.
# Set `operatorTokenSha256` to the hash of OPERATOR_TOKEN, so that the witness does not get the token itself.
configuration: {}
# The keys of these Secrets are mounted as files in /etc/pollux, so that `configuration` can refer to them.
extraSecrets: []
# Further variables and volumes of the nodes, written as in a Pod: for example HTTPS_PROXY, or NODE_EXTRA_CA_CERTS with its file.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# `helm upgrade` alone cannot change storageClass, storage or redis.storage. docs/guides/kubernetes.md says how to grow a volume.
storageClass: ""
storage: 10Gi
# The nodes have no CPU limit, because a throttled leader misses its heartbeats.
resources: { requests: { cpu: 500m, memory: 512Mi } }
# The timing of the nodes' probes, such as { timeoutSeconds: 20 }. `gateway` and `redis` accept `readinessProbe` too.
startupProbe: {}
readinessProbe: {}
livenessProbe: {}

# Every object of the chart gets these.
commonLabels: {}
commonAnnotations: {}

# Every pod gets the following values. `gateway`, `redis` and `jobs` accept the same keys, which are merged over them.
podLabels: {}
podAnnotations: {}
# These two add to the choice of the zone.
nodeSelector: {}
affinity: {}
tolerations: []
priorityClassName: ""
# If your cluster assigns the ids, as OpenShift does, set all three to null.
podSecurityContext: { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
# Containers run read-only and without capabilities, unless you override that here.
securityContext: {}

# The pods that declare and change the Redis group, and that of `helm test`. Without `resources`, each requests 100m and 128Mi.
jobs: {}

gateway:
  # The number of gateways in each IDC. They run behind the Service RELEASE-gateway-KEY.
  replicas: 0
  # A Secret with tls.crt and tls.key. Without this Secret or tls.issuerRef, callers send their tokens in plain HTTP.
  tlsSecret: ""
  # A Secret whose key brokers.json holds the gateways' logins at the brokers.
  brokersSecret: ""
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  resources: { requests: { cpu: 250m, memory: 256Mi } }

# The chart can also run one broker group of Redis or Valkey servers. Jobs keep the group as these values say.
redis:
  enabled: false
  group: main
  # A preset for the next two values. A `queue` has cross-idc and block, and a `cache` has async and degrade.
  use: queue
  # Which slaves must hold a write before it is acknowledged: async, any-one, majority, cross-idc or all.
  policy: ""
  # What happens when too few slaves are left for the policy, as after the loss of an IDC. `block` stops all writes until they are
  # back. `degrade` goes on with the remaining servers, so a second loss can lose acknowledged writes.
  onShortage: ""
  # For Valkey, set `image` to valkey/valkey:8 and `program` to valkey. The image needs a shell.
  image: redis:7.4
  program: redis
  # With only one server in each IDC, a group with `use: queue` acknowledges no write while a pod is replaced.
  serversPerIdc: 2
  # If true, the servers speak only TLS. They read ca.crt, tls.crt and tls.key from the Secret RELEASE-redis-tls, which
  # cert-manager makes if tls.issuerRef is set.
  # Choose this value before the group is declared: the chart cannot move a running group to TLS.
  tls: false
  # Redis settings with their values in quotes, such as maxmemory: "400mb". `helm upgrade` gives them to the running servers
  # and to every new pod, and returns a setting that you leave out to its default. `appendonly` is "yes" unless you set it.
  settings: {}
  # Further lines of redis.conf, which only new pods get. Use it for what `settings` refuses, such as loadmodule.
  configuration: ""
  storage: 10Gi
  # The pod's init container has the same resources, and needs about 100Mi.
  resources: { requests: { cpu: 250m, memory: 512Mi } }

networkPolicy:
  enabled: true
  # Who may reach nodes, gateways and Redis servers, besides the release's own pods. Add Prometheus here.
  clients: [{ podSelector: {} }]

# A ServiceMonitor and the PrometheusRules of alerts and forecasts, for the Prometheus operator.
monitoring:
  enabled: false
  labels: {}
  # A Secret whose key `token` has a token with the role reader.
  tokenSecret: pollux-monitoring
