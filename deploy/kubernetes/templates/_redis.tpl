{{/* The names of the settings that pollux can give to running servers, as JSON. Rendering fails if redis.settings has another name. */}}
{{- define "pollux.redisSettingNames" -}}
{{- $names := (.Files.Get "files/redis-settings.yml" | fromYaml).names }}
{{- range $name, $_ := .Values.redis.settings }}
{{- if not (has $name $names) }}
{{- fail (printf "redis.settings has %q, which is mistyped or belongs into redis.configuration. It accepts: %s" $name (join ", " $names)) }}
{{- end }}
{{- end }}
{{- toJson $names }}
{{- end }}

{{/* The lines of redis.conf that come from the values. */}}
{{- define "pollux.redisLines" -}}
{{ .Values.redis.configuration }}
{{- range $name, $value := .Values.redis.settings }}
{{ $name }} {{ $value | default `""` }}
{{- end }}
{{- end }}

{{/* The file for `pollux group apply`. */}}
{{- define "pollux.groupsFile" -}}
{{- $redis := .Values.redis }}
{{- $app := printf "%s-redis" .Release.Name -}}
groups:
  {{ quote $redis.group }}:
    use: {{ $redis.use }}
    {{- with $redis.policy }}
    policy: {{ . }}
    {{- end }}
    {{- with $redis.onShortage }}
    onShortage: {{ . }}
    {{- end }}
    usersIn: main-file
    access:
      passwordFile: /etc/pollux/REDIS_PASSWORD
      {{- if $redis.tls }}
      tlsCaFile: /etc/pollux/redis-ca.crt
      {{- end }}
    {{- with $redis.settings }}
    redis: {{ toJson . }}
    {{- end }}
    servers:
      {{- range $key, $site := .Values.sites }}
      {{- if eq $site.kind "idc" }}
      {{- range until (int $redis.serversPerIdc) }}
      {{- $pod := printf "%s-%s-%d" $app $key . }}
      - {{ $pod }}={{ $pod }}.{{ $app }}.{{ $.Release.Namespace }}.svc:6379@{{ $site.name }}
      {{- end }}
      {{- end }}
      {{- end }}
{{- end }}
