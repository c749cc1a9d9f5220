{{- $name := include "tanist.name" . }}
{{- $isCluster := include "tanist.isCluster" . }}
{{- $unused := include "tanist.unused" . }}
{{- if and $unused (include "tanist.on" (list $ "strictValues")) }}
{{- fail (print "strictValues is on, and these values have no effect:\n" $unused) }}
{{- end }}
{{- include "tanist.findRunning" . }}
{{- with dig "spec" "template" "spec" "containers" list .running }}
{{- $hasSentinel := false }}
{{- range . }}{{ if eq .name "sentinel" }}{{ $hasSentinel = true }}{{ end }}{{ end }}
{{- if ne $hasSentinel (not $isCluster) }}
{{- fail "cluster.enabled cannot change in an existing release. Keep its value, or install another release and move the data" }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
  {{- with $unused }}
  annotations:
    # For tools that do not show the notes of a chart.
    tanist/values-without-effect: | {{- nindent 6 . }}
  {{- end }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ include "tanist.count" . }}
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
      {{- include "tanist.pod" . | nindent 6 }}
      # An update stops a pod also while an earlier one is down, so the pod itself waits until it is not needed.
      terminationGracePeriodSeconds: {{ add (include "tanist.grace" .) (include "tanist.hold" .) }}
      {{- with .Values.replica.priorityClassName }}
      priorityClassName: {{ include "tanist.string" . }}
      {{- end }}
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
      containers:
        - name: redis
          {{- include "tanist.container" . | nindent 10 }}
            {{- include "tanist.extraPassword" . | nindent 12 }}
            {{- include "tanist.stopping" . | nindent 12 }}
            {{- if include "tanist.isAsynchronous" . }}
            - name: TANIST_QUORUM_COMMIT
              value: "no"
            {{- end }}
            - name: TANIST_MAXMEMORY_DEFAULT
              value: {{ include "tanist.maxmemory" . | quote }}
            {{- with .Values.replica.conflictingFiles }}
            {{- if not (has . (list "snapshot" "append-only-file")) }}
            {{- fail "replica.conflictingFiles must be snapshot or append-only-file" }}
            {{- end }}
            - name: TANIST_CONFLICTING_FILES
              value: {{ . }}
            {{- end }}
          args:
            - tanist-server
            - /etc/tanist/tanist.conf
            {{- if $isCluster }}
            # The nodes of a shard are chosen from different zones, and so from different hosts of Kubernetes.
            - --availability-zone
            - $(NODE_NAME)
            {{- end }}
            {{- range (include "tanist.texts" (list $ "replica.extraFlags") | fromJson).value }}
            - {{ quote . }}
            {{- end }}
          ports:
            - name: redis
              containerPort: 6379
            {{- if $isCluster }}
            - name: bus
              containerPort: 16379
            {{- end }}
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
            terminationGracePeriodSeconds: {{ include "tanist.grace" . }}
          readinessProbe:
            exec:
              command: [tanist, health, --ready]
            periodSeconds: 5
            timeoutSeconds: 5
            {{- if $isCluster }}
            # A node that has left the cluster would give new clients an empty map.
            failureThreshold: 1
            {{- end }}
          {{- if not $isCluster }}
          lifecycle:
            preStop:
              exec:
                command: [tanist, step-down]
          {{- end }}
          resources: {{- toYaml .Values.replica.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /etc/tanist/tanist.conf
              subPath: tanist.conf
            {{- include "tanist.mounts" . | nindent 12 }}
            {{- include "tanist.extraMount" . | nindent 12 }}
        {{- if not $isCluster }}
        - name: sentinel
          {{- include "tanist.container" (set (omit . "") "isSentinel" true) | nindent 10 }}
            {{- include "tanist.extraPassword" . | nindent 12 }}
            {{- include "tanist.stopping" . | nindent 12 }}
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
            terminationGracePeriodSeconds: {{ include "tanist.grace" . }}
          resources: {{- toYaml .Values.sentinel.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            {{- include "tanist.mounts" . | nindent 12 }}
            {{- include "tanist.extraMount" . | nindent 12 }}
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
        {{- end }}
      volumes:
        {{- include "tanist.volumes" . | nindent 8 }}
        {{- if include "tanist.on" (list $ "auth.enabled") }}
        - name: extra-password
          secret:
            secretName: {{ include "tanist.secret" . | quote }}
            optional: true
            items:
              - key: {{ print (include "tanist.passwordKey" .) "-extra" | quote }}
                path: password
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
        {{- with include "tanist.storageClass" $ }}
        storageClassName: {{ if eq . "-" }}""{{ else }}{{ quote . }}{{ end }}
        {{- end }}
        resources:
          requests:
            storage: {{ include "tanist.string" .size }}
  {{- end }}
  {{- end }}
