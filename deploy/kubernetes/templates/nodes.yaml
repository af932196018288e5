{{- define "pollux.configuration" -}}
node: ${HOSTNAME}
dataDirectory: /var/lib/pollux/data
listen: { http: "0.0.0.0:7400", peer: "0.0.0.0:7401", sentinel: "0.0.0.0:26379" }
sites:
  {{- range .Values.sites }}
  - { name: {{ quote .name }}, kind: {{ .kind }} }
  {{- end }}
nodes:
  {{- range $key, $site := .Values.sites }}
  {{- $host := include "pollux.host" (list $ $key) }}
  - name: {{ $.Release.Name }}-{{ $key }}-0
    site: {{ quote $site.name }}
    peer: {{ $host }}:7401
    http: {{ include "pollux.scheme" $ }}://{{ $host }}:7400
    sentinel: {{ $host }}:26379
  {{- end }}
{{- if ne .Values.tls.mode "disabled" }}
tls: { caFile: /etc/pollux/ca.crt, certificateFile: /etc/pollux/tls.crt, keyFile: /etc/pollux/tls.key, mode: {{ .Values.tls.mode }} }
{{- end }}
access: { readsNeedToken: true, sessionsNeedSecret: true, enforceGrants: true }
peerSecret: { file: /etc/pollux/PEER_SECRET }
{{- if not .Values.configuration.operatorTokenSha256 }}
operatorToken: { file: /etc/pollux/OPERATOR_TOKEN }
{{- end }}
redis:
  steeringSecret: { file: /etc/pollux/STEERING_SECRET }
backups: { directory: /var/lib/pollux/backups, intervalSeconds: 3600, keep: 48 }
{{- end }}
{{- $app := .Release.Name }}
apiVersion: v1
kind: ConfigMap
{{ include "pollux.metadata" (list $ $app) }}
data:
  site.yaml: |
    {{- mergeOverwrite (include "pollux.configuration" . | fromYaml) .Values.configuration | toYaml | nindent 4 }}
---
# This headless Service gives each pod a DNS name, even while the pod is not ready.
# The nodes have to find each other before any of them is ready.
apiVersion: v1
kind: Service
{{ include "pollux.metadata" (list $ $app (dict "labels" (dict "app" $app))) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ $app }} }
  ports:
    - { name: http, port: 7400 }
    - { name: peer, port: 7401 }
    - { name: sentinel, port: 26379 }
---
{{ include "pollux.budget" (list $ $app) }}
{{- range $key, $site := .Values.sites }}
{{- $name := printf "%s-%s" $app $key }}
{{- /* Any node may found the tier, so the witness needs either the first token or its hash. */}}
{{- $hasToken := or (eq $site.kind "idc") (not $.Values.configuration.operatorTokenSha256) }}
---
# Each node has a StatefulSet of its own, because one set cannot pin each of its pods to a certain zone.
apiVersion: apps/v1
kind: StatefulSet
{{ include "pollux.metadata" (list $ $name) }}
spec:
  serviceName: {{ $app }}
  replicas: 1
  {{- include "pollux.stateful" (list $ $.Values.storage) | nindent 2 }}
  selector: { matchLabels: { app: {{ $app }}, node: {{ $name }} } }
  template:
    metadata: {{ include "pollux.podMetadata" (list $ dict (dict "app" $app "node" $name)) }}
    spec:
      {{- include "pollux.pod" (list $ dict $site.zone) | nindent 6 }}
      terminationGracePeriodSeconds: 15
      containers:
        - name: pollux
          image: {{ quote $.Values.image }}
          {{ include "pollux.confined" (list $ dict) }}
          env:
            {{- include "pollux.clientEnv" $ | nindent 12 }}
            {{- if $hasToken }}
            - { name: POLLUX_TOKEN_FILE, value: /etc/pollux/OPERATOR_TOKEN }
            {{- end }}
            {{- include "pollux.items" $.Values.extraEnv | nindent 12 }}
          resources: {{ toJson $.Values.resources }}
          startupProbe:
            httpGet: { path: /healthz, port: 7400 }
            {{- include "pollux.probeTiming" (list 2 300 $.Values.startupProbe) | nindent 12 }}
          readinessProbe:
            httpGet: { path: /readyz, port: 7400 }
            {{- include "pollux.probeTiming" (list 2 3 $.Values.readinessProbe) | nindent 12 }}
          livenessProbe:
            httpGet: { path: /healthz, port: 7400 }
            {{- include "pollux.probeTiming" (list 10 6 $.Values.livenessProbe) | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/pollux }
            - { name: config, mountPath: /etc/pollux }
            {{- include "pollux.items" $.Values.extraVolumeMounts | nindent 12 }}
      volumes:
        {{- include "pollux.items" $.Values.extraVolumes | nindent 8 }}
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: { name: {{ $app }} }
              {{- include "pollux.secrets" (list $ "PEER_SECRET" "STEERING_SECRET") | nindent 14 }}
              {{- if $hasToken }}
              {{- include "pollux.secrets" (list $ "OPERATOR_TOKEN") | nindent 14 }}
              {{- end }}
              {{- if ne $.Values.tls.mode "disabled" }}
              - secret: { name: {{ $name }}-tls }
              {{- end }}
              {{- range $.Values.extraSecrets }}
              - secret: { name: {{ quote . }} }
              {{- end }}
{{- with $.Values.tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "pollux.metadata" (list $ $name) }}
spec:
  secretName: {{ $name }}-tls
  issuerRef: {{ toJson . }}
  commonName: {{ $name }}-0
  dnsNames: [{{ include "pollux.host" (list $ $key) }}]
  usages: [digital signature, key encipherment, server auth, client auth]
{{- end }}
{{- end }}
