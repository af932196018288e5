{{/* The host name of a node. The argument is a list of the root context and the key of the node's site. */}}
{{- define "pollux.host" -}}
{{- $release := (first .).Release -}}
{{ $release.Name }}-{{ last . }}-0.{{ $release.Name }}.{{ $release.Namespace }}.svc
{{- end }}

{{- define "pollux.scheme" -}}
{{ eq .Values.tls.mode "disabled" | ternary "http" "https" }}
{{- end }}

{{/* The name of a Secret with the CA certificate. Every node's TLS Secret has that certificate, so the first one is used. */}}
{{- define "pollux.authoritySecret" -}}
{{ .Release.Name }}-{{ keys .Values.sites | sortAlpha | first }}-tls
{{- end }}

{{/* The variables with which the command line and a gateway find the tier. */}}
{{- define "pollux.clientEnv" -}}
{{- $urls := list }}
{{- range $key, $_ := .Values.sites }}
{{- $urls = append $urls (printf "%s://%s:7400" (include "pollux.scheme" $) (include "pollux.host" (list $ $key))) }}
{{- end -}}
- { name: POLLUX_NODES, value: {{ join "," $urls | quote }} }
{{- if ne .Values.tls.mode "disabled" }}
- { name: POLLUX_CA_FILE, value: /etc/pollux/ca.crt }
{{- end }}
{{- end }}

{{/* The entry of a projected volume that mounts the tier's CA certificate. */}}
{{- define "pollux.authority" -}}
{{- if ne .Values.tls.mode "disabled" -}}
- secret: { name: {{ include "pollux.authoritySecret" . }}, items: [{ key: ca.crt, path: ca.crt }] }
{{- end }}
{{- end }}

{{/* The entry of a projected volume that mounts only some keys of `existingSecret`, so that no pod gets more secrets than it
needs. The argument is a list of the root context and these keys. */}}
{{- define "pollux.secrets" -}}
- secret:
    name: {{ (first .).Values.existingSecret | quote }}
    items:
      {{- range rest . }}
      - { key: {{ . }}, path: {{ . }} }
      {{- end }}
{{- end }}

{{/* Renders the items of a list from values.yaml, to extend a list in a template. An empty list renders nothing. */}}
{{- define "pollux.items" -}}
{{- with . }}{{ toYaml . }}{{ end }}
{{- end }}

{{/* The settings that all StatefulSets share. The argument is a list of the root context and the size of the volume.
The strategy is OnDelete, because with RollingUpdate a new image would restart the pods of all sites at once. */}}
{{- define "pollux.stateful" -}}
updateStrategy: { type: OnDelete }
volumeClaimTemplates:
  - metadata: { name: data }
    spec:
      accessModes: [ReadWriteOnce]
      resources: { requests: { storage: {{ last . | quote }} } }
      {{- with (first .).Values.storageClass }}
      storageClassName: {{ quote . }}
      {{- end }}
{{- end }}

{{/* A PodDisruptionBudget for some pods. The argument is a list of the root context and the value of their label `app`. */}}
{{- define "pollux.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "pollux.metadata" . }}
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: {{ last . }} } }
{{- end }}
