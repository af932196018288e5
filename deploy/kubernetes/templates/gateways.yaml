{{- if .Values.gateway.replicas }}
{{- $app := printf "%s-gateway" .Release.Name }}
{{- include "pollux.budget" (list $ $app) }}
{{- range $key, $site := .Values.sites }}
{{- if eq $site.kind "idc" }}
{{- $name := printf "%s-%s" $app $key }}
{{- $tlsSecret := $.Values.gateway.tlsSecret }}
{{- if and $.Values.tls.issuerRef (not $tlsSecret) }}
{{- $tlsSecret = printf "%s-tls" $name }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "pollux.metadata" (list $ $name) }}
spec:
  secretName: {{ $tlsSecret }}
  issuerRef: {{ toJson $.Values.tls.issuerRef }}
  commonName: {{ $name }}
  dnsNames: [{{ $name }}, {{ $name }}.{{ $.Release.Namespace }}.svc]
  usages: [digital signature, key encipherment, server auth]
{{- end }}
---
apiVersion: v1
kind: Service
{{ include "pollux.metadata" (list $ $name) }}
spec:
  selector: { app: {{ $app }}, site: {{ quote $key }} }
  ports: [{ name: http, port: 7480 }]
---
apiVersion: apps/v1
kind: Deployment
{{ include "pollux.metadata" (list $ $name) }}
spec:
  replicas: {{ $.Values.gateway.replicas }}
  selector: { matchLabels: { app: {{ $app }}, site: {{ quote $key }} } }
  template:
    metadata: {{ include "pollux.podMetadata" (list $ $.Values.gateway (dict "app" $app "site" $key)) }}
    spec:
      {{- include "pollux.pod" (list $ $.Values.gateway $site.zone) | nindent 6 }}
      {{- include "pollux.spread" $app | nindent 6 }}
      containers:
        - name: gateway
          image: {{ quote $.Values.image }}
          {{ include "pollux.confined" (list $ $.Values.gateway) }}
          args:
            - gateway
            - --idc={{ $site.name }}
            - --listen=0.0.0.0:7480
            - --advertise=$(POD_IP):7480
            {{- if $tlsSecret }}
            - --certificate-file=/etc/pollux/tls.crt
            - --key-file=/etc/pollux/tls.key
            {{- end }}
            {{- if $.Values.gateway.brokersSecret }}
            - --brokers-file=/etc/pollux/brokers.json
            {{- end }}
          env:
            {{- include "pollux.clientEnv" $ | nindent 12 }}
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            {{- include "pollux.items" $.Values.gateway.extraEnv | nindent 12 }}
          resources: {{ toJson $.Values.gateway.resources }}
          # Not /healthz: all pods have the same logins, so a broker that refuses them would leave the Service without a pod.
          readinessProbe:
            httpGet: { path: /readyz, port: 7480 }
            {{- include "pollux.probeTiming" (list 2 3 $.Values.gateway.readinessProbe) | nindent 12 }}
          # Kubernetes removes a pod from its Service while it stops the pod, not before. So callers still arrive for a moment.
          lifecycle: { preStop: { exec: { command: [sleep, "5"] } } }
          volumeMounts:
            - { name: config, mountPath: /etc/pollux }
            {{- include "pollux.items" $.Values.gateway.extraVolumeMounts | nindent 12 }}
      volumes:
        {{- include "pollux.items" $.Values.gateway.extraVolumes | nindent 8 }}
        - name: config
          projected:
            defaultMode: 0440
            sources:
              {{- include "pollux.authority" $ | nindent 14 }}
              {{- with $tlsSecret }}
              - secret: { name: {{ quote . }}, items: [{ key: tls.crt, path: tls.crt }, { key: tls.key, path: tls.key }] }
              {{- end }}
              {{- with $.Values.gateway.brokersSecret }}
              - secret: { name: {{ quote . }} }
              {{- end }}
{{- end }}
{{- end }}
{{- end }}
