{{- if include "tanist.on" (list $ "proxy.enabled") }}
{{- $name := include "tanist.name" . }}
{{- /* The services of the nodes must not select these pods. */}}
{{- $selector := dict "app.kubernetes.io/name" "tanist-proxy" "app.kubernetes.io/instance" .Release.Name | toYaml }}
{{- $own := deepCopy .Values.AsMap }}
{{- with .Values.proxy.imageTag }}{{ $_ := set $own.image "tag" . }}{{ end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-proxy
  labels: {{- include "tanist.labels" . | nindent 4 }}
spec:
  replicas: {{ include "tanist.number" (list "proxy.replicaCount" (dig "replicaCount" 2 .Values.proxy)) }}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- $selector | nindent 8 }}
    spec:
      {{- include "tanist.pod" . | nindent 6 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
      containers:
        - name: proxy
          {{- $image := include "tanist.image" (dict "Values" $own "Chart" .Chart) }}
          {{- include "tanist.container" . | replace (include "tanist.image" . | quote) (quote $image) | nindent 10 }}
          args:
            - tanist
            - proxy
            - --port=6379
            {{- if not (include "tanist.isCluster" .) }}
            - --sentinel-port=26379
            {{- end }}
            - --announce={{ $name }}-proxy.{{ .Release.Namespace }}:{{ .Values.service.ports.redis }}
            - --metrics-port=9123
            {{- if include "tanist.on" (list $ "tls.enabled") }}
            - --encrypt
            - --bind=0.0.0.0
            - --server-cert=$(TANIST_TLS_CERT_FILE)
            - --server-key=$(TANIST_TLS_KEY_FILE)
            {{- if not (has (toString .Values.tls.authClients) (list "false" "no" "optional")) }}
            - --client-cacert=$(TANIST_TLS_CA_FILE)
            {{- end }}
            {{- end }}
          ports:
            - name: redis
              containerPort: 6379
            {{- if not (include "tanist.isCluster" .) }}
            - name: sentinel
              containerPort: 26379
            {{- end }}
            - name: metrics
              containerPort: 9123
          readinessProbe:
            httpGet:
              path: /health
              port: metrics
            periodSeconds: 2
          resources: {{- .Values.proxy.resources | default dict | toYaml | nindent 12 }}
          volumeMounts:
            {{- include "tanist.mounts" . | nindent 12 }}
      volumes:
        {{- include "tanist.volumes" . | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-proxy
  labels: {{- include "tanist.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- include "tanist.strings" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- $selector | nindent 4 }}
  ports:
    - name: tcp-redis
      port: {{ .Values.service.ports.redis }}
      targetPort: redis
    {{- if not (include "tanist.isCluster" .) }}
    - name: tcp-sentinel
      port: {{ .Values.service.ports.sentinel }}
      targetPort: sentinel
    {{- end }}
{{- if include "tanist.on" (list $ "pdb.create") }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-proxy
  labels: {{- include "tanist.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $selector | nindent 6 }}
{{- end }}
{{- end }}
