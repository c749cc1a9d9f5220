{{- $name := include "tanist.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ include "tanist.number" (list "replica.replicaCount" .Values.replica.replicaCount) }}
  # After a loss of all pods, the sentinels need a majority to choose the primary.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "tanist.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "tanist.selector" . | nindent 8 }}
        {{- with .Values.replica.podLabels }}
        {{- include "tanist.strings" . | nindent 8 }}
        {{- end }}
      annotations:
        # Restarts the pods one by one when the configuration changes.
        checksum/config: {{ include (print $.Template.BasePath "/configmap.yaml") . | sha256sum }}
        {{- with .Values.replica.podAnnotations }}
        {{- include "tanist.strings" . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.replica.terminationGracePeriodSeconds }}
      {{- with .Values.replica.priorityClassName }}
      priorityClassName: {{ include "tanist.string" . }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ if kindIs "map" . }}{{ include "tanist.string" .name }}{{ else }}{{ include "tanist.string" . }}{{ end }}
        {{- end }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      {{- if .Values.replica.affinity }}
      affinity: {{- toYaml .Values.replica.affinity | nindent 8 }}
      {{- else if eq (toString .Values.replica.podAntiAffinityPreset) "hard" }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "tanist.selector" . | nindent 18 }}
      {{- else if eq (toString .Values.replica.podAntiAffinityPreset) "soft" }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "tanist.selector" . | nindent 20 }}
      {{- end }}
      {{- with .Values.replica.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.replica.nodeSelector }}
      nodeSelector: {{- include "tanist.strings" . | nindent 8 }}
      {{- end }}
      {{- with .Values.replica.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: redis
          {{- include "tanist.container" . | nindent 10 }}
          args: [tanist-server, /etc/tanist/tanist.conf]
          ports:
            - name: redis
              containerPort: 6379
            {{- if include "tanist.on" (list $ "metrics.enabled") }}
            - name: metrics
              containerPort: 9121
            {{- end }}
          # A node that loads its data or waits for its primary is alive.
          livenessProbe:
            exec:
              command: [tanist, health]
            initialDelaySeconds: 5
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 5
          readinessProbe:
            exec:
              command: [tanist, health, --ready]
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec:
                command: [tanist, step-down]
          resources: {{- toYaml .Values.replica.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /etc/tanist/tanist.conf
              subPath: tanist.conf
            {{- include "tanist.mounts" . | nindent 12 }}
        - name: sentinel
          {{- include "tanist.container" . | nindent 10 }}
          # The file in /data stores the votes.
          args:
            - tanist-sentinel
            - /data/sentinel.conf
            {{- if include "tanist.on" (list $ "metrics.enabled") }}
            - --metrics-port 9122
            {{- end }}
          ports:
            - name: sentinel
              containerPort: 26379
            {{- if include "tanist.on" (list $ "metrics.enabled") }}
            - name: sentinel-metric
              containerPort: 9122
            {{- end }}
          livenessProbe:
            exec:
              command: [tanist, health, --port, "26379"]
            initialDelaySeconds: 5
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 5
          resources: {{- toYaml .Values.sentinel.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            {{- include "tanist.mounts" . | nindent 12 }}
        {{- if include "tanist.on" (list $ "masterService.enabled") }}
        - name: proxy
          {{- include "tanist.container" . | nindent 10 }}
          # The service leads here for a while after SIGTERM; TANIST_DRAIN_SECONDS keeps the port open.
          args: [tanist, proxy]
          ports:
            - name: primary
              containerPort: 6380
          resources: {{- toYaml .Values.masterService.resources | nindent 12 }}
          volumeMounts:
            {{- include "tanist.mounts" . | nindent 12 }}
        {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        - name: nodes
          configMap:
            name: {{ $name }}-nodes
        {{- if include "tanist.on" (list $ "auth.enabled") }}
        - name: secret
          secret:
            secretName: {{ include "tanist.secret" . | quote }}
            items:
              - key: {{ include "tanist.passwordKey" . | quote }}
                path: password
        {{- end }}
        {{- if include "tanist.on" (list $ "tls.enabled") }}
        - name: tls
          secret:
            secretName: {{ include "tanist.string" (required "tls.enabled needs tls.existingSecret" .Values.tls.existingSecret) }}
        {{- end }}
        {{- if not (include "tanist.on" (list $ "replica.persistence.enabled")) }}
        - name: data
          emptyDir: {}
        {{- end }}
  {{- with required "replica.persistence is missing; to run without volumes, set replica.persistence.enabled=false" .Values.replica.persistence }}
  {{- if include "tanist.on" (list $ "replica.persistence.enabled") }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: {{- toYaml .accessModes | nindent 10 }}
        {{- with .storageClass }}
        storageClassName: {{ if eq (toString .) "-" }}""{{ else }}{{ include "tanist.string" . }}{{ end }}
        {{- end }}
        resources:
          requests:
            storage: {{ include "tanist.string" .size }}
  {{- end }}
  {{- end }}
