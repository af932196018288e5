{{- $name := printf "%s-test" .Release.Name }}
{{- $metadata := include "pollux.podMetadata" (list . .Values.jobs (dict "app" $name)) | fromJson }}
{{- $metadata = mergeOverwrite $metadata (dict "annotations" (dict "helm.sh/hook" "test")) -}}
# `helm test` runs this pod. `helm --wait` cannot tell the tier's health, because it counts a StatefulSet with the strategy
# OnDelete as ready at once.
apiVersion: v1
kind: Pod
{{ include "pollux.metadata" (list . $name $metadata) }}
spec:
  {{- include "pollux.reconcilePod" (list . "test") | nindent 2 }}
