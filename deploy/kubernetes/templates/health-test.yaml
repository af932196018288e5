# `helm test` runs this pod. `helm --wait` cannot tell the tier's health, because it may count a StatefulSet with the
# strategy OnDelete as ready at once.
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  labels: { app: {{ .Release.Name }}-test }
  annotations: { helm.sh/hook: test }
spec:
  {{- include "pollux.pod" . | nindent 2 }}
  {{- include "pollux.inAnIdc" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      image: {{ quote .Values.image }}
      {{ include "pollux.confined" . }}
      command:
        - sh
        - -c
        - |
          attempts=$1
          until {{ if .Values.redis.enabled }}pollux group show {{ .Values.redis.group }} >/dev/null && {{ end }}pollux status --check --ignore-owners; do
            attempts=$((attempts - 1))
            [ $attempts -gt 0 ] || exit 1
            sleep 5
          done
        - health-test
      # The argument is the number of health checks to try. It gives a new tier about two minutes to become healthy.
      args: ["24"]
      env:
        {{- include "pollux.clientEnv" . | nindent 8 }}
        - { name: POLLUX_TOKEN_FILE, value: /etc/pollux/OPERATOR_TOKEN }
      volumeMounts: [{ name: config, mountPath: /etc/pollux }]
  volumes:
    - name: config
      projected:
        defaultMode: 0440
        sources:
          {{- include "pollux.secrets" (list . "OPERATOR_TOKEN") | nindent 10 }}
          {{- include "pollux.authority" . | nindent 10 }}
