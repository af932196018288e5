{{- define "pollux.declaringPod" -}}
metadata: {{ include "pollux.podMetadata" (list . .Values.jobs (dict "app" (printf "%s-redis-apply" .Release.Name))) }}
spec:
  {{- include "pollux.pod" (list . .Values.jobs "") | nindent 2 }}
  restartPolicy: OnFailure
  terminationGracePeriodSeconds: 1
  containers:
    - name: apply
      image: {{ quote .Values.image }}
      {{ include "pollux.confined" (list . .Values.jobs) }}
      # The Job never gives up, because `helm upgrade --wait` would fail for as long as a failed Job exists.
      command: [sh, -c, 'until pollux group apply /etc/groups/groups.yaml; do sleep 3; done']
      env:
        {{- include "pollux.jobEnv" . | nindent 8 }}
      {{ include "pollux.jobResources" . }}
      volumeMounts:
        - { name: secrets, mountPath: /etc/pollux }
        - { name: groups, mountPath: /etc/groups }
  volumes:
    - { name: groups, configMap: { name: {{ .Release.Name }}-redis } }
    {{- include "pollux.jobSecrets" . | nindent 4 }}
{{- end }}
{{- $hooks := dict "before" "pre-upgrade,pre-rollback" }}
{{- if .Values.redis.enabled }}
{{- $hooks = dict "before" "pre-install,pre-upgrade,pre-rollback" "after" "post-upgrade,post-rollback" }}
{{- $pod := include "pollux.declaringPod" . }}
# This Job declares the group. It is not a Helm hook. A tool that runs hooks once all pods are ready would wait for ever, because
# the servers become ready only after this Job has run. Kubernetes cannot change an existing Job, so its name changes with its pod.
apiVersion: batch/v1
kind: Job
{{ include "pollux.metadata" (list . (printf "%s-redis-%s" .Release.Name (sha256sum $pod | trunc 8))) }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- end }}
{{- range $step, $events := $hooks }}
{{- $annotations := dict "helm.sh/hook" $events "helm.sh/hook-output-log-policy" "hook-succeeded,hook-failed" }}
---
# Both hooks have one name. Helm deletes a hook's Job before it creates the next, so a hook that Helm has stopped waiting for cannot
# undo a rollback. The first hook also runs without Redis, to refuse values that remove the servers of a declared group.
apiVersion: batch/v1
kind: Job
{{ include "pollux.metadata" (list $ (printf "%s-change" $.Release.Name) (dict "annotations" $annotations)) }}
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata: {{ include "pollux.podMetadata" (list $ $.Values.jobs (dict "app" (printf "%s-redis-apply" $.Release.Name))) }}
    spec:
      {{- include "pollux.reconcilePod" (list $ $step) | nindent 6 }}
{{- end }}
