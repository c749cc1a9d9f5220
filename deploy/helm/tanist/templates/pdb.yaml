{{- if include "tanist.on" (list $ "pdb.create") }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "tanist.name" . }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
spec:
  {{- if .Values.pdb.minAvailable }}
  minAvailable: {{ .Values.pdb.minAvailable }}
  {{- else }}
  maxUnavailable: {{ include "tanist.text" .Values.pdb.maxUnavailable | default 1 }}
  {{- end }}
  selector:
    matchLabels: {{- include "tanist.selector" . | nindent 6 }}
{{- end }}
