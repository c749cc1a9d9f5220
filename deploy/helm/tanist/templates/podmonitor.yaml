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
    matchLabels: {{- include "tanist.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
    {{- if not (include "tanist.isCluster" .) }}
    - port: sentinel-metric
    {{- end }}
{{- end }}
