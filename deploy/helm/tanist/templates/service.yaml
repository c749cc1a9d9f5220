{{- $name := include "tanist.name" . }}
{{- $isCluster := include "tanist.isCluster" . }}
# The sentinels, and any data node for reads or for the map of a cluster.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- include "tanist.strings" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "tanist.selector" . | nindent 4 }}
  ports:
    - name: tcp-redis
      port: {{ .Values.service.ports.redis }}
      targetPort: redis
    {{- if not $isCluster }}
    - name: tcp-sentinel
      port: {{ .Values.service.ports.sentinel }}
      targetPort: sentinel
    {{- end }}
---
# Host names of the pods. They have to resolve before a pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  labels: {{- include "tanist.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "tanist.selector" . | nindent 4 }}
  ports:
    - name: tcp-redis
      port: 6379
      targetPort: redis
    {{- if $isCluster }}
    - name: tcp-bus
      port: 16379
      targetPort: bus
    {{- else }}
    - name: tcp-sentinel
      port: 26379
      targetPort: sentinel
    {{- end }}
{{- if and (not $isCluster) (include "tanist.on" (list $ "masterService.enabled")) }}
---
# The primary.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-master
  labels: {{- include "tanist.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- include "tanist.strings" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "tanist.selector" . | nindent 4 }}
  ports:
    - name: tcp-redis
      port: {{ .Values.service.ports.redis }}
      targetPort: primary
{{- end }}
