{{- if and (include "tanist.on" (list $ "metrics.enabled")) (include "tanist.on" (list $ "metrics.podMonitor.enabled")) }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "tanist.name" . }}
  labels:
    {{- include "tanist.labels" . | nindent 4 }}
    {{- with .Values.metrics.podMonitor.additionalLabels }}
    {{- include "tanist.strings" . | nindent 4 }}
    {{- end }}
spec:
  selector:
    {{- $labels := include "tanist.selector" . | fromYaml }}
    matchLabels: {{- omit $labels "app.kubernetes.io/name" | toYaml | nindent 6 }}
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [{{ get $labels "app.kubernetes.io/name" | quote }}, tanist-proxy{{ if include "tanist.archive" . }}, tanist-backup{{ end }}]
  podMetricsEndpoints:
    - port: metrics
    {{- if not (include "tanist.isCluster" .) }}
    - port: sentinel-metric
    {{- end }}
{{- end }}
