{{- if .Values.monitoring.enabled }}
{{- $app := .Release.Name }}
{{- $labelled := dict "labels" .Values.monitoring.labels }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "pollux.metadata" (list $ $app $labelled) }}
spec:
  selector: { matchLabels: { app: {{ $app }} } }
  # Each node has an endpoint of its own, because Prometheus has to expect a different name in each node's certificate.
  endpoints:
    {{- range $key, $_ := .Values.sites }}
    - port: http
      interval: 10s
      scheme: {{ include "pollux.scheme" $ }}
      authorization: { credentials: { name: {{ quote $.Values.monitoring.tokenSecret }}, key: token } }
      {{- if ne $.Values.tls.mode "disabled" }}
      tlsConfig:
        ca: { secret: { name: {{ include "pollux.authoritySecret" $ }}, key: ca.crt } }
        serverName: {{ include "pollux.host" (list $ $key) }}
      {{- end }}
      relabelings:
        - { action: keep, sourceLabels: [__meta_kubernetes_pod_name], regex: {{ $app }}-{{ $key }}-0 }
        - { targetLabel: instance, replacement: {{ $app }}-{{ $key }}-0 }
        # The alert rules select the nodes by a label `job` that begins with pollux.
        - { targetLabel: job, replacement: pollux-{{ $.Release.Namespace }}-{{ $app }} }
    {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "pollux.metadata" (list $ $app $labelled) }}
spec:
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "pollux.metadata" (list $ (printf "%s-forecasts" $app) $labelled) }}
spec:
  {{- .Files.Get "files/forecasts.yml" | nindent 2 }}
{{- end }}
