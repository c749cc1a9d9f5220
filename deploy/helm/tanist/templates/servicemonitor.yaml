{{- if and (include "tanist.on" (list $ "metrics.enabled")) (include "tanist.on" (list $ "metrics.serviceMonitor.enabled")) (include "tanist.hasKind" (list $ "monitoring.coreos.com/v1/ServiceMonitor")) }}
{{- $name := include "tanist.name" . }}
{{- $monitor := .Values.metrics.serviceMonitor }}
{{- $ports := ternary (dict "metrics" 9121 "sentinel-metric" 9122) (dict "metrics" 9121) (not (include "tanist.isCluster" .)) }}
{{- $services := dict "metrics" (list "tanist" $ports) }}
{{- if include "tanist.on" (list $ "proxy.enabled") }}{{ $_ := set $services "proxy-stats" (list "tanist-proxy" (dict "metrics" 9123)) }}{{ end }}
{{- if include "tanist.archive" . }}{{ $_ := set $services "backup-stats" (list "tanist-backup" (dict "metrics" 9124)) }}{{ end }}
{{- range $suffix, $pods := $services }}
# The metrics of a pod that is not ready matter most.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $suffix }}
  labels:
    {{- include "tanist.labels" $ | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: {{ first $pods }}
    app.kubernetes.io/instance: {{ $.Release.Name | quote }}
  ports:
    {{- range $port, $number := last $pods }}
    - name: {{ $port }}
      port: {{ $number }}
      targetPort: {{ $port }}
    {{- end }}
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  {{- with $monitor.namespace }}
  namespace: {{ include "tanist.string" . }}
  {{- end }}
  labels:
    {{- include "tanist.labels" . | nindent 4 }}
    {{- with $monitor.additionalLabels }}
    {{- include "tanist.strings" . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    matchNames: [{{ .Release.Namespace | quote }}]
  selector:
    matchLabels:
      {{- include "tanist.selector" . | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    {{- range keys $ports | sortAlpha }}
    - port: {{ . }}
      {{- range $key, $value := pick $monitor "interval" "scrapeTimeout" "relabelings" "metricRelabelings" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
    {{- end }}
{{- end }}
