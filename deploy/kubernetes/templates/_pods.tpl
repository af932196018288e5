{{/* What all pods of the chart share. `helm upgrade --reuse-values` does not add the defaults of values that a newer chart has
introduced, so the stored values of a release that was installed with the chart of 0.5.0 still lack some.
Every template works without them. */}}

{{/* The metadata of an object. The argument is a list of the root context, the object's name, and optionally further metadata. */}}
{{- define "pollux.metadata" -}}
{{- $values := (first .).Values }}
{{- $metadata := dict "name" (index . 1) }}
{{- with $values.commonLabels }}{{ $_ := set $metadata "labels" (deepCopy .) }}{{ end }}
{{- with $values.commonAnnotations }}{{ $_ := set $metadata "annotations" (deepCopy .) }}{{ end }}
{{- if gt (len .) 2 }}{{ $metadata = mergeOverwrite $metadata (last .) }}{{ end -}}
metadata: {{ toJson $metadata }}
{{- end }}

{{/* The values for one kind of pod, as JSON: those of its section merged over those at the top. The argument is a list of the root
context and that section. */}}
{{- define "pollux.podValues" -}}
{{- $merged := dict }}
{{- if not (hasKey (first .).Values "podSecurityContext") }}
{{- $_ := set $merged "podSecurityContext" (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) }}
{{- end }}
{{- range list (first .).Values (index . 1 | default dict) }}
{{- $own := pick . "podLabels" "podAnnotations" "nodeSelector" "affinity" "tolerations" "priorityClassName" "podSecurityContext" "securityContext" }}
{{- $merged = mergeOverwrite $merged (deepCopy $own) }}
{{- end }}
{{- toJson $merged }}
{{- end }}

{{/* The labels and annotations of a pod, as JSON. The argument is a list of the root context, the pod's section of the values, and
the labels by which the chart selects the pod. */}}
{{- define "pollux.podMetadata" -}}
{{- $own := include "pollux.podValues" . | fromJson }}
{{- $labels := merge (deepCopy (last .)) ($own.podLabels | default dict) ((first .).Values.commonLabels | default dict) }}
{{- $metadata := dict "labels" $labels }}
{{- with $own.podAnnotations }}{{ $_ := set $metadata "annotations" . }}{{ end }}
{{- toJson $metadata }}
{{- end }}

{{/* The pod's affinity, as JSON, with each of its required terms restricted to the zones of the IDCs. The argument is a list of
the root context and the affinity from the values. */}}
{{- define "pollux.affinityInAnIdc" -}}
{{- $zones := list }}
{{- range (first .).Values.sites }}
{{- if eq .kind "idc" }}{{ $zones = append $zones .zone }}{{ end }}
{{- end }}
{{- $inAnIdc := dict "key" (first .).Values.zoneLabel "operator" "In" "values" $zones }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $terms := dig "nodeAffinity" $required "nodeSelectorTerms" (list (dict)) (last .) }}
{{- range $terms }}
{{- $_ := set . "matchExpressions" (append (.matchExpressions | default list) $inAnIdc) }}
{{- end }}
{{- mergeOverwrite (last .) (dict "nodeAffinity" (dict $required (dict "nodeSelectorTerms" $terms))) | toJson }}
{{- end }}

{{/* The scheduling and the security context of a pod. The argument is a list of the root context, the pod's section of the values,
and its zone. A pod without a zone has the first token, and runs in either IDC, so that the witness's machines never get it. */}}
{{- define "pollux.pod" -}}
{{- $values := (first .).Values }}
{{- $own := include "pollux.podValues" . | fromJson }}
{{- $selector := $own.nodeSelector | default dict }}
{{- $affinity := $own.affinity | default dict }}
{{- if last . }}
{{- $_ := set $selector $values.zoneLabel (last .) }}
{{- else }}
{{- $affinity = include "pollux.affinityInAnIdc" (list (first .) $affinity) | fromJson }}
{{- end }}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- range $name, $value := $own.podSecurityContext }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $context $name $value }}{{ end }}
{{- end -}}
automountServiceAccountToken: false
{{- /* Service links would set variables that begin with POLLUX_, which the command line reads. */}}
enableServiceLinks: false
imagePullSecrets: {{ toJson $values.imagePullSecrets }}
securityContext: {{ toJson $context }}
{{- with $selector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with $affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- with $own.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with $own.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The security context of a container. The argument is a list of the root context and the pod's section of the values. */}}
{{- define "pollux.confined" -}}
{{- $own := include "pollux.podValues" . | fromJson }}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
securityContext: {{ mergeOverwrite $context ($own.securityContext | default dict) | toJson }}
{{- end }}

{{/* Has the scheduler prefer different machines for the pods whose label `app` equals the argument. It is no requirement, because
a pod that waits for a machine is worse than two pods on one machine. */}}
{{- define "pollux.spread" -}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: { matchLabels: { app: {{ . }} } }
{{- end }}

{{/* The timing of a probe. The argument is a list of its default period and failure threshold, and the values that override them.
Kubernetes' default timeout of 1 s is too short for a busy machine. */}}
{{- define "pollux.probeTiming" -}}
{{- $timing := dict "timeoutSeconds" 10 "periodSeconds" (first .) "failureThreshold" (index . 1) }}
{{- mergeOverwrite $timing (last . | default dict) | toYaml }}
{{- end }}
