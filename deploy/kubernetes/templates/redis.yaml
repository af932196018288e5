{{- if .Values.redis.enabled }}
{{- $redis := .Values.redis }}
{{- $app := printf "%s-redis" .Release.Name }}
{{- $confined := include "pollux.confined" (list $ $redis) }}
{{- include "pollux.budget" (list $ $app) }}
---
# This Service also publishes pods that are not ready, because a server becomes ready only once pollux has given it a role.
apiVersion: v1
kind: Service
{{ include "pollux.metadata" (list $ $app) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ $app }} }
  ports: [{ name: redis, port: 6379 }]
{{- range $key, $site := .Values.sites }}
{{- if eq $site.kind "idc" }}
{{- $name := printf "%s-%s" $app $key }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "pollux.metadata" (list $ $name) }}
spec:
  serviceName: {{ $app }}
  replicas: {{ $redis.serversPerIdc }}
  podManagementPolicy: Parallel
  {{- include "pollux.stateful" (list $ $redis.storage) | nindent 2 }}
  selector: { matchLabels: { app: {{ $app }}, site: {{ quote $key }} } }
  template:
    metadata: {{ include "pollux.podMetadata" (list $ $redis (dict "app" $app "site" $key)) }}
    spec:
      {{- include "pollux.pod" (list $ $redis $site.zone) | nindent 6 }}
      {{- include "pollux.spread" $app | nindent 6 }}
      # Only this container sees the steering secret. The lines that it adds to redis.conf hold only hashes of pollux's passwords.
      initContainers:
        - name: fence
          image: {{ quote $.Values.image }}
          {{ $confined }}
          # `appendonly` is not in the ConfigMap. A pod from an earlier version of the chart reads the ConfigMap again when
          # its machine reboots, and with `appendonly` its server would ignore its snapshot.
          command:
            - sh
            - -ec
            - |
              {
                echo appendonly yes
                cat /etc/pollux/redis.conf
                pollux server config {{ $redis.group }} "$HOSTNAME" --offline \
                  --secret-file /etc/pollux/STEERING_SECRET --password-file /etc/pollux/REDIS_PASSWORD
              } >/etc/redis/redis.conf
              sh /etc/pollux/snapshot-to-aof.sh /etc/redis/redis.conf
          # A pod reserves the larger of this container's and the server's resources, so equal values cost nothing.
          resources: {{ toJson $redis.resources }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: template, mountPath: /etc/pollux }
            - { name: config, mountPath: /etc/redis }
      containers:
        - name: redis
          image: {{ quote $redis.image }}
          {{ $confined }}
          command:
            - sh
            - -c
            - |
              {{- $.Files.Get "files/run-server.sh" | trim | nindent 14 }}
            - run-server
          args: [{{ $redis.program }}-server, /etc/redis/redis.conf]
          resources: {{ toJson $redis.resources }}
          # A fenced or resyncing server is not ready, so the disruption budget waits for it. The probe connects to
          # loopback, which no certificate names. Kubernetes ends only the probe's shell, so the client has a timeout of its own.
          readinessProbe:
            {{- include "pollux.probeTiming" (list 2 3 $redis.readinessProbe) | nindent 12 }}
            exec:
              command:
                - sh
                - -c
                - >-
                  REDISCLI_AUTH=`cat /etc/pollux/REDIS_PASSWORD` timeout 60 {{ $redis.program }}-cli
                  {{- if $redis.tls }} --tls --insecure{{ end }} info replication
                  | grep -qE '^(role:master|master_link_status:up)'
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/redis }
            - { name: secrets, mountPath: /etc/pollux }
        {{- if $redis.tls }}
        - name: reload-certificate
          image: {{ quote $redis.image }}
          {{ $confined }}
          # The script is not in the ConfigMap, from which a rollback of the chart would take it while this pod runs.
          command:
            - sh
            - -c
            - |
              {{- $.Files.Get "files/reload-certificate.sh" | trim | nindent 14 }}
            - reload-certificate
          args: [{{ $redis.program }}-cli, "6379", /etc/pollux, "10"]
          # The requests equal the limits, so that this container does not lower the pod's class of service.
          resources: { requests: { cpu: 20m, memory: 32Mi }, limits: { cpu: 20m, memory: 32Mi } }
          volumeMounts: [{ name: secrets, mountPath: /etc/pollux }]
        {{- end }}
      volumes:
        - { name: config, emptyDir: {} }
        - name: template
          projected:
            defaultMode: 0440
            sources:
              - configMap: { name: {{ $app }} }
              {{- include "pollux.secrets" (list $ "STEERING_SECRET" "REDIS_PASSWORD") | nindent 14 }}
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              {{- include "pollux.secrets" (list $ "REDIS_PASSWORD") | nindent 14 }}
              {{- if $redis.tls }}
              - secret: { name: {{ $app }}-tls }
              {{- end }}
{{- end }}
{{- end }}
{{- if and $redis.tls .Values.tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "pollux.metadata" (list $ $app) }}
spec:
  secretName: {{ $app }}-tls
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  commonName: {{ $app }}
  dnsNames: ["*.{{ $app }}.{{ .Release.Namespace }}.svc"]
  usages: [digital signature, key encipherment, server auth]
{{- end }}
---
apiVersion: v1
kind: ConfigMap
{{ include "pollux.metadata" (list $ $app) }}
data:
  snapshot-to-aof.sh: |
    {{- .Files.Get "files/snapshot-to-aof.sh" | nindent 4 }}
  redis.conf: |
    dir /data
    {{- if $redis.tls }}
    port 0
    tls-port 6379
    tls-replication yes
    tls-auth-clients no
    tls-ca-cert-file /etc/pollux/ca.crt
    tls-cert-file /etc/pollux/tls.crt
    tls-key-file /etc/pollux/tls.key
    {{- end }}
    {{- include "pollux.redisLines" . | nindent 4 }}
  groups.yaml: |
    {{- include "pollux.groupsFile" . | nindent 4 }}
{{- end }}
