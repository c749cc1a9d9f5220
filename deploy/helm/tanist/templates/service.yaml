{{- $name := include "tanist.name" . }}
# The sentinels, and any data node for reads.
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
    - name: tcp-sentinel
      port: {{ .Values.service.ports.sentinel }}
      targetPort: sentinel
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
    - name: tcp-sentinel
      port: 26379
      targetPort: sentinel
{{- if include "tanist.on" (list $ "masterService.enabled") }}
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
