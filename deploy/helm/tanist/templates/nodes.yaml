{{- if not (include "tanist.isCluster" .) }}
{{- $name := include "tanist.name" . }}
{{- $count := include "tanist.number" (list "replica.replicaCount" .Values.replica.replicaCount) | int }}
{{- if not (include "tanist.isAsynchronous" $) }}
{{- include "tanist.findRunning" . }}
{{- $running := dig "spec" "replicas" 0 .running | int }}
{{- /* Kubernetes stops the surplus pods at once, and each of them may be one of the five members. */}}
{{- $minimum := sub $running (div (sub (min $running 5) 1) 2) }}
{{- if and (gt $count 0) (lt $count $minimum) }}
{{- fail (printf "quorum commit would lose its majority: replica.replicaCount must be at least %d while the group has %d pods" $minimum $running) }}
{{- end }}
{{- end }}
# All nodes. Running pods receive a change of this list without a restart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "tanist.labels" . | nindent 4 }}
data:
  all: |
    {{- range $i := until $count }}
    {{ $name }}-{{ $i }}.{{ include "tanist.domain" $ }}
    {{- end }}
{{- end }}
