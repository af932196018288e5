{{- define "pollux.jobResources" -}}
resources: {{ (.Values.jobs).resources | default (dict "requests" (dict "cpu" "100m" "memory" "128Mi")) | toJson }}
{{- end }}

{{/* The variables with which a Job's command line logs in. */}}
{{- define "pollux.jobEnv" -}}
{{ include "pollux.clientEnv" . }}
- { name: POLLUX_TOKEN_FILE, value: /etc/pollux/OPERATOR_TOKEN }
{{- end }}

{{/* The volume with a Job's secrets. All are optional, because a hook runs before cert-manager has made its Secrets, and the command
line names a missing file, whereas a pod with a missing Secret only waits. */}}
{{- define "pollux.jobSecrets" -}}
- name: secrets
  projected:
    defaultMode: 0440
    sources:
      - secret:
          name: {{ quote .Values.existingSecret }}
          optional: true
          items:
            - { key: OPERATOR_TOKEN, path: OPERATOR_TOKEN }
            {{- if .Values.redis.enabled }}
            - { key: REDIS_PASSWORD, path: REDIS_PASSWORD }
            {{- end }}
      {{- if ne .Values.tls.mode "disabled" }}
      - secret: { name: {{ include "pollux.authoritySecret" . }}, optional: true, items: [{ key: ca.crt, path: ca.crt }] }
      {{- end }}
      {{- if and .Values.redis.enabled .Values.redis.tls }}
      - secret: { name: {{ .Release.Name }}-redis-tls, optional: true, items: [{ key: ca.crt, path: redis-ca.crt }] }
      {{- end }}
{{- end }}

{{/* The pod that runs one step of files/reconcile.mjs. The argument is a list of the root context and the step. The scripts and the
values are part of the pod, because a hook runs before Helm updates any ConfigMap. */}}
{{- define "pollux.reconcilePod" -}}
{{- $root := first . }}
{{- $redis := $root.Values.redis }}
{{- $confined := include "pollux.confined" (list $root $root.Values.jobs) -}}
{{ include "pollux.pod" (list $root $root.Values.jobs "") }}
restartPolicy: Never
{{- /* The tier finishes by itself what a step has begun. */}}
terminationGracePeriodSeconds: 1
{{- if $redis.enabled }}
initContainers:
  - name: trial-server
    image: {{ quote $redis.image }}
    {{ $confined }}
    command:
      - sh
      - -c
      - |
        {{- $root.Files.Get "files/trial-server.sh" | trim | nindent 8 }}
      - trial-server
    args:
      - {{ $redis.program }}
      - /data
      {{- $lines := include "pollux.redisLines" $root }}
      {{- range include "pollux.redisSettingNames" $root | fromJsonArray }}
      {{- if not (regexMatch (printf "(?im)^\\s*%s\\s" .) $lines) }}
      - {{ . }}
      {{- end }}
      {{- end }}
    env: [{ name: REDIS_CONF, value: {{ printf "appendonly yes\n%s" $lines | toJson }} }]
    {{ include "pollux.jobResources" $root }}
    volumeMounts: [{ name: trial, mountPath: /data }]
{{- end }}
containers:
  - name: {{ last . }}
    image: {{ quote $root.Values.image }}
    {{ $confined }}
    command:
      - node
      - --input-type=module
      - --eval
      - |
        {{- $root.Files.Get "files/reconcile.mjs" | trim | nindent 8 }}
    env:
      {{- include "pollux.jobEnv" $root | nindent 6 }}
      - { name: STEP, value: {{ last . }} }
      - { name: SERVER_PREFIX, value: {{ $root.Release.Name }}-redis- }
      - { name: TRIAL_DIRECTORY, value: /data }
      - name: PREVIOUS
        valueFrom: { configMapKeyRef: { name: {{ $root.Release.Name }}-redis, key: groups.yaml, optional: true } }
      {{- if $redis.enabled }}
      - name: WANTED
        value: |
          {{- include "pollux.groupsFile" $root | nindent 10 }}
      {{- end }}
    {{ include "pollux.jobResources" $root }}
    volumeMounts:
      - { name: secrets, mountPath: /etc/pollux }
      - { name: trial, mountPath: /data }
volumes:
  - { name: trial, emptyDir: {} }
  {{- include "pollux.jobSecrets" $root | nindent 2 }}
{{- end }}
