apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "tanist.name" . }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
data:
  {{- if not (include "tanist.isCluster" .) }}
  topology.conf: |
    {{- $group := include "tanist.text" .Values.sentinel.masterSet }}
    {{- if not (regexMatch `^[!$-&(-+\--\[\]-~]+$` $group) }}
    {{- fail "sentinel.masterSet must be a name without spaces, commas, quotes, backslashes or '#'" }}
    {{- end }}
    group {{ $group }}
    # Enough to find the others. A list of all would restart every pod when their number changes.
    {{- range $i := until (min 3 .Values.replica.replicaCount | int) }}
    node {{ include "tanist.name" $ }}-{{ $i }}.{{ include "tanist.domain" $ }}
    {{- end }}
    {{- if include "tanist.quorumCommit" $ }}
    quorum-commit yes
    {{- end }}
    {{- $timeout := include "tanist.text" .Values.sentinel.downAfterMilliseconds }}
    {{- with $timeout }}
    sentinel-directive down-after-milliseconds {{ include "tanist.number" (list "sentinel.downAfterMilliseconds" .) }}
    {{- end }}
    {{- /* The line above would turn the default of the heartbeats off. */}}
    {{- with include "tanist.text" .Values.sentinel.silentAfterMilliseconds | default (and $timeout "300") }}
    sentinel-directive silent-after-milliseconds {{ include "tanist.number" (list "sentinel.silentAfterMilliseconds" .) }}
    {{- end }}
    {{- with include "tanist.text" .Values.sentinel.failoverTimeout }}
    sentinel-directive failover-timeout {{ include "tanist.number" (list "sentinel.failoverTimeout" .) }}
    {{- end }}
    sentinel-directive parallel-syncs {{ include "tanist.number" (list "sentinel.parallelSyncs" .Values.sentinel.parallelSyncs) }}
    {{- if include "tanist.on" (list $ "tls.enabled") }}
    # A renewed certificate is used without a restart.
    node-directive tls-auto-reload-interval 60
    sentinel-directive tls-auto-reload-interval 60
    {{- end }}
  {{- end }}
  tanist.conf: |
    dir /data
    {{- if include "tanist.isCluster" . }}
    {{- with include "tanist.text" .Values.cluster.nodeTimeoutMilliseconds }}
    cluster-node-timeout {{ include "tanist.number" (list "cluster.nodeTimeoutMilliseconds" .) }}
    cluster-silent-after 300
    {{- end }}
    {{- if include "tanist.on" (list $ "tls.enabled") }}
    # Certificates are for the names of the pods.
    cluster-preferred-endpoint-type hostname
    tls-auto-reload-interval 60
    {{- end }}
    {{- end }}
    {{- if include "tanist.on" (list $ "metrics.enabled") }}
    metrics-port 9121
    {{- end }}
    {{- if not (include "tanist.on" (list $ "auth.enabled")) }}
    protected-mode no
    {{- end }}
    {{- if include "tanist.addsAppendOnly" . }}
    appendonly yes
    {{- end }}
    {{- range (include "tanist.commands" . | fromJson).disabled }}
    rename-command {{ . }} ""
    {{- end }}
    {{- with .Values.commonConfiguration }}
    {{- . | nindent 4 }}
    {{- end }}
    {{- with .Values.replica.configuration }}
    {{- . | nindent 4 }}
    {{- end }}
