{{- if .Values.networkPolicy.enabled }}
{{- $app := .Release.Name }}
{{- $own := printf "{ matchExpressions: [{ key: app, operator: In, values: [%[1]s, %[1]s-gateway, %[1]s-redis, %[1]s-redis-apply, %[1]s-test] }] }" $app }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "pollux.metadata" (list $ $app) }}
spec:
  podSelector: {{ $own }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 7401 }]
      from: [{ podSelector: { matchLabels: { app: {{ $app }} } } }]
    - ports: [{ port: 7400 }, { port: 26379 }, { port: 9876 }, { port: 7480 }, { port: 6379 }]
      from:
        - podSelector: {{ $own }}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
