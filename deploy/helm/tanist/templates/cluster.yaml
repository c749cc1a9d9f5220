{{- if include "tanist.isCluster" . }}
{{- $name := include "tanist.name" . }}
{{- $shards := include "tanist.ofCluster" (list $ "shards" 3) | int }}
{{- if not $shards }}{{ fail "cluster.shards must be at least 1" }}{{ end }}
{{- if and (eq (toString (get .Values.cluster "requireZones")) "true") (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail "cluster.requireZones needs Kubernetes 1.35. On an earlier one, copy the label topology.kubernetes.io/zone from the hosts to the pods with a webhook, and set cluster.requireZones=false" }}
{{- end }}
# The first pod makes the cluster match this file. As a hook it changes before the StatefulSet, so the pods that are no longer
# listed still run while their slots move.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-cluster
  labels: {{- include "tanist.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
data:
  topology.conf: |
    shards {{ $shards }}
    {{- range $i := until (include "tanist.count" . | int) }}
    node {{ $name }}-{{ $i }}.{{ include "tanist.domain" $ }}
    {{- end }}
    {{- if include "tanist.quorumCommit" $ }}
    quorum-commit yes
    {{- end }}
{{- include "tanist.findRunning" . }}
{{- $pods := dig "spec" "replicas" 0 .running | int }}
{{- $isWorking := eq $pods (dig "status" "readyReplicas" 0 .running | int) }}
{{- $isShrinking := gt $pods (include "tanist.count" . | int) }}
{{- /* `--reuse-values` keeps skipWait after a repair, and a later upgrade must not remove pods that still have slots. */}}
{{- if or (and $isWorking $isShrinking) (not (include "tanist.on" (list $ "cluster.skipWait"))) }}
---
{{- $hook := set (omit . "") "isHook" true }}
# Holds an upgrade until those pods have left the cluster.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-reshard
  labels: {{- include "tanist.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template:
    metadata:
      labels:
        app.kubernetes.io/name: tanist-reshard
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
    spec:
      restartPolicy: Never
      {{- include "tanist.pod" . | nindent 6 }}
      containers:
        - name: wait
          {{- include "tanist.container" $hook | nindent 10 }}
          args: [tanist, cluster, wait]
          resources: {{- toYaml .Values.sentinel.resources | nindent 12 }}
          volumeMounts:
            {{- include "tanist.mounts" $hook | nindent 12 }}
      volumes:
        - name: nodes
          configMap:
            name: {{ $name }}-cluster
        {{- if include "tanist.on" (list $ "tls.enabled") }}
        - name: tls
          secret:
            secretName: {{ include "tanist.string" .Values.tls.existingSecret }}
        {{- end }}
{{- end }}
{{- end }}
