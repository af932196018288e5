{{- if .Values.redis.enabled }}
{{- $redis := .Values.redis }}
{{- $app := printf "%s-redis" .Release.Name }}
{{- $servers := list }}
{{- include "pollux.budget" $app }}
---
# This Service also publishes pods that are not ready, because a server becomes ready only once pollux has given it a role.
apiVersion: v1
kind: Service
metadata: { name: {{ $app }} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ $app }} }
  ports: [{ name: redis, port: 6379 }]
{{- range $key, $site := .Values.sites }}
{{- if eq $site.kind "idc" }}
{{- $name := printf "%s-%s" $app $key }}
{{- range until (int $redis.serversPerIdc) }}
{{- $servers = append $servers (printf "%s-%d=%s-%d.%s.%s.svc:6379@%s" $name . $name . $app $.Release.Namespace $site.name) }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: {{ $name }} }
spec:
  serviceName: {{ $app }}
  replicas: {{ $redis.serversPerIdc }}
  podManagementPolicy: Parallel
  {{- include "pollux.stateful" (list $ $redis.storage) | nindent 2 }}
  selector: { matchLabels: { app: {{ $app }}, site: {{ quote $key }} } }
  template:
    metadata: { labels: { app: {{ $app }}, site: {{ quote $key }} } }
    spec:
      {{- include "pollux.pod" $ | nindent 6 }}
      nodeSelector: {{ dict $.Values.zoneLabel $site.zone | toJson }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: {{ $app }} } }
      # Only this container sees the steering secret. The lines that it adds to redis.conf hold only hashes of pollux's passwords.
      initContainers:
        - name: fence
          image: {{ quote $.Values.image }}
          {{ include "pollux.confined" $ }}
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
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: template, mountPath: /etc/pollux }
            - { name: config, mountPath: /etc/redis }
      containers:
        - name: redis
          image: {{ quote $redis.image }}
          {{ include "pollux.confined" $ }}
          command: [{{ $redis.program }}-server, /etc/redis/redis.conf]
          resources: {{ toJson $redis.resources }}
          # A fenced or resyncing server is not ready, so the disruption budget waits for it. The probe connects to
          # loopback, which no certificate names.
          readinessProbe:
            periodSeconds: 2
            exec:
              command:
                - sh
                - -c
                - >-
                  REDISCLI_AUTH=`cat /etc/pollux/REDIS_PASSWORD` {{ $redis.program }}-cli
                  {{- if $redis.tls }} --tls --insecure{{ end }} info replication
                  | grep -qE '^(role:master|master_link_status:up)'
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/redis }
            - { name: secrets, mountPath: /etc/pollux }
        {{- if $redis.tls }}
        - name: reload-certificate
          image: {{ quote $redis.image }}
          {{ include "pollux.confined" $ }}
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
metadata: { name: {{ $app }} }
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
metadata: { name: {{ $app }} }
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
    {{- nindent 4 $redis.configuration }}
    {{- range $name, $value := $redis.settings }}
    {{ $name }} {{ $value | default `""` }}
    {{- end }}
  groups.yaml: |
    groups:
      {{ quote $redis.group }}:
        use: {{ $redis.use }}
        usersIn: main-file
        access:
          passwordFile: REDIS_PASSWORD
          {{- if $redis.tls }}
          tlsCaFile: redis-ca.crt
          {{- end }}
        {{- with $redis.settings }}
        redis: {{ toJson . }}
        {{- end }}
        servers:
          {{- toYaml $servers | nindent 10 }}
---
# This Job is not a Helm hook. A tool that runs hooks once all pods are ready would wait for ever, because the servers become
# ready only after this Job has run. Kubernetes cannot change an existing Job, so the Job's name changes with the chart's values.
apiVersion: batch/v1
kind: Job
metadata: { name: {{ $app }}-{{ list .Values .Chart.Version | toJson | sha256sum | trunc 8 }} }
spec:
  backoffLimit: 12
  template:
    metadata: { labels: { app: {{ $app }}-apply } }
    spec:
      {{- include "pollux.pod" . | nindent 6 }}
      {{- include "pollux.inAnIdc" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: apply
          image: {{ quote .Values.image }}
          {{ include "pollux.confined" . }}
          args: [group, apply, /etc/pollux/groups.yaml, --token-file, /etc/pollux/OPERATOR_TOKEN]
          env:
            {{- include "pollux.clientEnv" . | nindent 12 }}
          volumeMounts: [{ name: config, mountPath: /etc/pollux }]
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: { name: {{ $app }} }
              {{- include "pollux.secrets" (list . "OPERATOR_TOKEN" "REDIS_PASSWORD") | nindent 14 }}
              {{- include "pollux.authority" . | nindent 14 }}
              {{- if $redis.tls }}
              - secret: { name: {{ $app }}-tls, items: [{ key: ca.crt, path: redis-ca.crt }] }
              {{- end }}
{{- end }}
