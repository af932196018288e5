# Three pollux nodes in three zones, with one configuration for all pods. docs/guides/containers.md has the commands.
# Replace zone-a, zone-b and zone-c with your zones, and the image with your own.
#
# Each node has a StatefulSet of its own, because one set cannot pin each of its pods to a certain zone.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: ConfigMap
    metadata: { name: pollux, namespace: pollux }
    data:
      site.yaml: |
        node: ${HOSTNAME}
        dataDirectory: /var/lib/pollux/data
        listen: { http: "0.0.0.0:7400", peer: "0.0.0.0:7401", sentinel: "0.0.0.0:26379" }
        sites:
          - { name: idc-a, kind: idc }
          - { name: idc-b, kind: idc }
          - { name: witness, kind: witness }
        nodes:
          - name: pollux-a-0
            site: idc-a
            peer: pollux-a-0.pollux.pollux.svc:7401
            http: http://pollux-a-0.pollux.pollux.svc:7400
            sentinel: pollux-a-0.pollux.pollux.svc:26379
          - name: pollux-b-0
            site: idc-b
            peer: pollux-b-0.pollux.pollux.svc:7401
            http: http://pollux-b-0.pollux.pollux.svc:7400
            sentinel: pollux-b-0.pollux.pollux.svc:26379
          - name: pollux-w-0
            site: witness
            peer: pollux-w-0.pollux.pollux.svc:7401
            http: http://pollux-w-0.pollux.pollux.svc:7400
            sentinel: pollux-w-0.pollux.pollux.svc:26379
        peerSecret: { environment: PEER_SECRET }
        operatorToken: { environment: OPERATOR_TOKEN }
        redis:
          steeringSecret: { environment: STEERING_SECRET }
        backups: { directory: /var/lib/pollux/backups, intervalSeconds: 3600, keep: 48 }

  # Gives each pod its name. The nodes have to find each other before any of them is ready.
  - apiVersion: v1
    kind: Service
    metadata: { name: pollux, namespace: pollux }
    spec:
      clusterIP: None
      publishNotReadyAddresses: true
      selector: { app: pollux }
      ports:
        - { name: http, port: 7400 }
        - { name: peer, port: 7401 }
        - { name: sentinel, port: 26379 }

  - apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: { name: pollux, namespace: pollux }
    spec:
      maxUnavailable: 1
      selector: { matchLabels: { app: pollux } }

  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: { name: pollux-a, namespace: pollux }
    spec:
      <<: &set
        serviceName: pollux
        replicas: 1
        # Otherwise a new image would restart all three nodes at once.
        updateStrategy: { type: OnDelete }
        volumeClaimTemplates:
          - metadata: { name: data }
            spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
      selector: { matchLabels: { app: pollux, node: pollux-a } }
      template:
        metadata: { labels: { app: pollux, node: pollux-a } }
        spec:
          <<: &pod
            terminationGracePeriodSeconds: 15
            automountServiceAccountToken: false
            # These would set variables that begin with POLLUX_, which the command line reads.
            enableServiceLinks: false
            securityContext:
              runAsNonRoot: true
              fsGroup: 1000
              fsGroupChangePolicy: OnRootMismatch
              seccompProfile: { type: RuntimeDefault }
            containers:
              - name: pollux
                image: pollux:0.3.0
                envFrom: [{ secretRef: { name: pollux } }]
                # No limit on CPU: a throttled leader misses its heartbeats.
                resources: { requests: { cpu: 500m, memory: 512Mi } }
                readinessProbe: { httpGet: { path: /readyz, port: 7400 }, periodSeconds: 2 }
                livenessProbe:
                  { httpGet: { path: /healthz, port: 7400 }, periodSeconds: 10, failureThreshold: 6 }
                securityContext:
                  allowPrivilegeEscalation: false
                  readOnlyRootFilesystem: true
                  capabilities: { drop: [ALL] }
                volumeMounts:
                  - { name: data, mountPath: /var/lib/pollux }
                  - { name: config, mountPath: /etc/pollux }
            volumes: [{ name: config, configMap: { name: pollux } }]
          nodeSelector: { topology.kubernetes.io/zone: zone-a }

  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: { name: pollux-b, namespace: pollux }
    spec:
      <<: *set
      selector: { matchLabels: { app: pollux, node: pollux-b } }
      template:
        metadata: { labels: { app: pollux, node: pollux-b } }
        spec:
          <<: *pod
          nodeSelector: { topology.kubernetes.io/zone: zone-b }

  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: { name: pollux-w, namespace: pollux }
    spec:
      <<: *set
      selector: { matchLabels: { app: pollux, node: pollux-w } }
      template:
        metadata: { labels: { app: pollux, node: pollux-w } }
        spec:
          <<: *pod
          nodeSelector: { topology.kubernetes.io/zone: zone-c }
