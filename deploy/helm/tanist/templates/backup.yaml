{{- if include "tanist.archive" . }}
{{- $name := print (include "tanist.name" .) "-backup" }}
{{- /* A value of `null` stands for its default. */}}
{{- $backup := mergeOverwrite (.Files.Get "defaults.yaml" | fromYaml).backup (deepCopy .Values.backup) }}
{{- $hasVolume := eq $backup.archive "volume" }}
{{- /* The services of the nodes must not select this pod. */}}
{{- $selector := dict "app.kubernetes.io/name" "tanist-backup" "app.kubernetes.io/instance" .Release.Name }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
spec:
  replicas: 1
  {{- if $hasVolume }}
  # A second pod may be unable to mount the volume.
  strategy:
    type: Recreate
  {{- else }}
  # The new pod takes the archive over before the former one stops. One that may not use it fails within these seconds.
  minReadySeconds: 10
  {{- end }}
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- include "tanist.strings" (merge dict $selector ($backup.podLabels | default dict)) | nindent 8 }}
      {{- with $backup.podAnnotations }}
      annotations: {{- include "tanist.strings" . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "tanist.pod" . | nindent 6 }}
      {{- with $backup.serviceAccountName }}
      serviceAccountName: {{ include "tanist.string" . }}
      {{- end }}
      {{- with .Values.replica.priorityClassName }}
      priorityClassName: {{ include "tanist.string" . }}
      {{- end }}
      containers:
        - name: backup
          {{- include "tanist.container" . | nindent 10 }}
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: TMPDIR
              value: /scratch
            {{- range $backup.extraEnvVars }}
            {{- $variable := omit . "value" }}
            {{- if hasKey . "value" }}{{ $_ := set $variable "value" (include "tanist.text" .value) }}{{ end }}
            - {{ toJson $variable }}
            {{- end }}
          {{- with $backup.existingSecret }}
          envFrom:
            - secretRef:
                name: {{ include "tanist.string" . }}
          {{- end }}
          args:
            - tanist
            - backup
            - {{ print "--to=" (include "tanist.archive" .) | quote }}
            - --follow
            {{- range $key, $option := dict "keep" "keep" "snapshotEvery" "snapshot-every" }}
            {{- with include "tanist.text" (get $backup $key) }}
            {{- if not (regexMatch "^[0-9.]+ ?[A-Za-z]+$" .) }}
            {{- fail (printf "backup.%s must be a time with a unit, such as 6h or 14d, not '%s'" $key .) }}
            {{- end }}
            - {{ printf "--%s=%s" $option . | quote }}
            {{- end }}
            {{- end }}
            {{- if include "tanist.on" (list $ "backup.adopt") }}
            - --adopt
            {{- end }}
            - --listen=$(POD_IP):9124
          # A restore sets the present data aside in this directory. Without a volume, it fails unless --set-aside names a place.
          workingDir: {{ ternary "/backup" "/" $hasVolume }}
          ports:
            - name: metrics
              containerPort: 9124
          readinessProbe:
            httpGet:
              path: /metrics
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- $backup.resources | default dict | toYaml | nindent 12 }}
          volumeMounts:
            - name: scratch
              mountPath: /scratch
            {{- if $hasVolume }}
            - name: archive
              mountPath: /backup
            {{- end }}
            {{- include "tanist.mounts" . | nindent 12 }}
            {{- with $backup.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: scratch
          {{- $backup.scratchVolume | default (dict "emptyDir" dict) | toYaml | nindent 10 }}
        {{- if $hasVolume }}
        - name: archive
          persistentVolumeClaim:
            claimName: {{ include "tanist.string" ($backup.persistence.existingClaim | default $name) }}
        {{- end }}
        {{- include "tanist.volumes" . | nindent 8 }}
        {{- with $backup.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- if and $hasVolume (not $backup.persistence.existingClaim) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
  # The archive outlasts the release.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
spec:
  accessModes: {{- toYaml $backup.persistence.accessModes | nindent 4 }}
  {{- with include "tanist.text" $backup.persistence.storageClass | default (include "tanist.storageClass" .) }}
  storageClassName: {{ if eq . "-" }}""{{ else }}{{ quote . }}{{ end }}
  {{- end }}
  resources:
    requests:
      storage: {{ include "tanist.string" $backup.persistence.size }}
{{- end }}
{{- end }}
