{{/* A value as text. Helm reads the numbers of a values file as floats, and would print 12345678 as 1.2345678e+07. */}}
{{- define "tanist.text" -}}
{{- if kindIs "invalid" . }}
{{- else if and (kindIs "float64" .) (eq (float64 .) (floor .)) }}{{ printf "%.0f" . }}
{{- else }}{{ toString . }}
{{- end }}
{{- end }}

{{/*
A value exactly as it was typed. Takes a list of the setting's name and its value. That is lost for a number in a values file:
1.10 is read as 1.1, and 1e3 as 1000. The integers of --set are exact.
*/}}
{{- define "tanist.typed" -}}
{{- if not (has (kindOf (last .)) (list "string" "int64" "invalid")) }}
{{- fail (printf "%s was not read as text: put it in quotes, or use --set-string" (first .)) }}
{{- end }}
{{- include "tanist.text" (last .) }}
{{- end }}

{{/* A value as a string of YAML. */}}
{{- define "tanist.string" -}}
{{ include "tanist.text" . | quote }}
{{- end }}

{{/* Labels or annotations. Kubernetes accepts only strings as their values. */}}
{{- define "tanist.strings" -}}
{{- $strings := dict }}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $strings $key (include "tanist.text" $value) }}{{ end }}
{{- end }}
{{- toYaml $strings }}
{{- end }}

{{/* A whole number. Takes a list of the setting's name and its value. */}}
{{- define "tanist.number" -}}
{{- $text := include "tanist.text" (last .) }}
{{- if not (regexMatch "^[0-9]+$" $text) }}{{ fail (printf "%s must be a whole number without a unit, not '%s'" (first .) $text) }}{{ end }}
{{- $text }}
{{- end }}

{{- define "tanist.name" -}}
{{- if contains "tanist" .Release.Name }}{{ .Release.Name | trunc 50 | trimSuffix "-" }}{{ else }}{{ printf "%s-tanist" (.Release.Name | trunc 43 | trimSuffix "-") }}{{ end }}
{{- end }}

{{- define "tanist.selector" -}}
app.kubernetes.io/name: tanist
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "tanist.labels" -}}
{{ include "tanist.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "tanist.secret" -}}
{{ include "tanist.text" (.Values.auth.existingSecret | default (include "tanist.name" .)) }}
{{- end }}

{{- define "tanist.passwordKey" -}}
{{ include "tanist.text" .Values.auth.existingSecretPasswordKey | default "redis-password" }}
{{- end }}

{{/* Seconds that containers keep serving after SIGTERM. */}}
{{- define "tanist.drain" -}}
{{- $seconds := include "tanist.number" (list "replica.drainSeconds" (include "tanist.text" .Values.replica.drainSeconds | default 5)) }}
{{- min $seconds (div (include "tanist.grace" .) 2) }}
{{- end }}

{{/* Seconds that a container may take to end, apart from the wait of `tanist.hold`. */}}
{{- define "tanist.grace" -}}
{{ include "tanist.text" .Values.replica.terminationGracePeriodSeconds | default 30 | int | max 1 }}
{{- end }}

{{/* Seconds that a stopping pod waits while the majority depends on it. */}}
{{- define "tanist.hold" -}}
{{ include "tanist.number" (list "replica.holdSeconds" (include "tanist.text" .Values.replica.holdSeconds | default 3600)) }}
{{- end }}

{{/* The variables with which a node or a sentinel waits. */}}
{{- define "tanist.stopping" -}}
- name: TANIST_HOLD_SECONDS
  value: {{ include "tanist.hold" . | quote }}
- name: TANIST_GRACE_SECONDS
  value: {{ include "tanist.grace" . | quote }}
{{- end }}

{{/*
Not empty if a switch is on. Takes a list of the chart's context and the name of the setting, such as "tls.enabled". The text
"false" would count as true in a condition.
*/}}
{{- define "tanist.on" -}}
{{- $parent := last . | splitList "." | initial | join "." }}
{{- if $parent }}
{{- $map := (include "tanist.at" (list (first .) $parent) | fromJson).value }}
{{- if and $map (not (kindIs "map" $map)) }}{{ fail (printf "%s is no switch; set %s" $parent (last .)) }}{{ end }}
{{- end }}
{{- $text := include "tanist.text" (include "tanist.at" . | fromJson).value }}
{{- if has (lower $text) (list "true" "yes" "on" "1") }}yes
{{- else if not (has (lower $text) (list "false" "no" "off" "0" "")) }}
{{- fail (printf "%s must be true or false, not '%s'" (last .) $text) }}
{{- end }}
{{- end }}

{{/* Not empty if the pods form a cluster. */}}
{{- define "tanist.isCluster" -}}
{{ include "tanist.on" (list $ "cluster.enabled") }}
{{- end }}

{{/* The archive as the pod of the backup names it; empty without a backup. */}}
{{- define "tanist.archive" -}}
{{- $archive := include "tanist.text" (include "tanist.at" (list $ "backup.archive") | fromJson).value }}
{{- if eq $archive "volume" }}/backup/archive
{{- else if regexMatch "^(s3://.+)?$" $archive }}{{ $archive }}
{{- else }}{{ fail "backup.archive must be s3://BUCKET/PREFIX, or the word volume" }}
{{- end }}
{{- end }}

{{/* A number below `cluster`. Takes a list of the chart's context, its name and its default for `null`. */}}
{{- define "tanist.ofCluster" -}}
{{- $name := index . 1 }}
{{- include "tanist.number" (list (print "cluster." $name) (include "tanist.text" (get (first .).Values.cluster $name) | default (last .))) }}
{{- end }}

{{/* The number of pods. */}}
{{- define "tanist.count" -}}
{{- if include "tanist.isCluster" . }}
{{- mul (include "tanist.ofCluster" (list $ "shards" 3)) (add1 (include "tanist.ofCluster" (list $ "replicas" 1))) }}
{{- else }}
{{- include "tanist.number" (list "replica.replicaCount" .Values.replica.replicaCount) }}
{{- end }}
{{- end }}

{{/* The memory limit of a node in bytes; empty if it has none. */}}
{{- define "tanist.memoryLimit" -}}
{{- $limit := include "tanist.text" (include "tanist.at" (list $ "replica.resources.limits.memory") | fromJson).value }}
{{- $unit := regexFind "[A-Za-z]*$" $limit }}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- with mulf (trimSuffix $unit $limit | float64) (get $units $unit | default 0) }}{{ printf "%.0f" . }}{{ end }}
{{- end }}

{{/* The `maxmemory` that follows from that limit, or 0. */}}
{{- define "tanist.maxmemory" -}}
{{- $percent := include "tanist.number" (list "replica.maxmemoryPercent" (include "tanist.text" .Values.replica.maxmemoryPercent | default 75)) | atoi }}
{{- if gt $percent 100 }}{{ fail "replica.maxmemoryPercent must be at most 100" }}{{ end }}
{{- div (mul (include "tanist.memoryLimit" . | default "0" | atoi) $percent) 100 }}
{{- end }}

{{/* Not empty if the directives set save points and not `appendonly`, which would leave the nodes without an append-only file. */}}
{{- define "tanist.addsAppendOnly" -}}
{{- $lines := print .Values.commonConfiguration "\n" .Values.replica.configuration "\n" (toString .Values.replica.extraFlags) }}
{{- if and (regexMatch `(?im)(^\s*|--)save\b` $lines) (not (regexMatch `(?im)(^\s*|--)appendonly\s` $lines)) }}yes{{ end }}
{{- end }}

{{/* The variable and the mount with which a node or a sentinel follows the passwords in its secret. */}}
{{- define "tanist.extraPassword" -}}
{{- if include "tanist.on" (list $ "auth.enabled") -}}
- name: TANIST_EXTRA_PASSWORD_FILE
  value: /etc/tanist/extra/password
{{- end }}
{{- end }}

{{- define "tanist.extraMount" -}}
{{- if include "tanist.on" (list $ "auth.enabled") -}}
- name: extra-password
  mountPath: /etc/tanist/extra
  readOnly: true
{{- end }}
{{- end }}

{{/* The settings of a pod that are about its image, its user and its hosts. */}}
{{- define "tanist.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ if kindIs "map" . }}{{ include "tanist.string" .name }}{{ else }}{{ include "tanist.string" . }}{{ end }}
  {{- end }}
{{- end }}
{{ include "tanist.podSecurity" . }}
{{- with .Values.replica.nodeSelector }}
nodeSelector: {{- include "tanist.strings" . | nindent 2 }}
{{- end }}
{{- with .Values.replica.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Domain of the pods' host names, by which all members know each other. */}}
{{- define "tanist.domain" -}}
{{ include "tanist.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "tanist.image" -}}
{{- $tag := include "tanist.typed" (list "image.tag" .Values.image.tag) | default .Chart.AppVersion }}
{{- with .Values.image.registry }}{{ trimSuffix "/" . }}/{{ end }}{{ .Values.image.repository }}:{{ $tag }}
{{- end }}

{{/* What all containers share. It ends with their variables. */}}
{{- define "tanist.container" -}}
image: {{ include "tanist.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "tanist.containerSecurity" . }}
env:
  - name: POD_NAME
    valueFrom:
      fieldRef:
        fieldPath: metadata.name
  - name: TANIST_HOST
    value: $(POD_NAME).{{ include "tanist.domain" . }}
  {{- if include "tanist.isCluster" . }}
  - name: NODE_NAME
    valueFrom:
      fieldRef:
        {{- if eq (toString (get .Values.cluster "zoneFromLabel")) "true" }}
        fieldPath: metadata.labels['topology.kubernetes.io/zone']
        {{- else }}
        fieldPath: spec.nodeName
        {{- end }}
  - name: TANIST_TOPOLOGY
    value: /etc/tanist/nodes/topology.conf
  {{- else }}
  - name: TANIST_TOPOLOGY
    value: /etc/tanist/topology.conf
  - name: TANIST_ALL_NODES_FILE
    value: /etc/tanist/nodes/all
  {{- end }}
  - name: TANIST_DRAIN_SECONDS
    value: {{ include "tanist.drain" . | quote }}
  {{- with .Values.tls }}
  {{- if include "tanist.on" (list $ "tls.enabled") }}
  - name: TANIST_TLS_CERT_FILE
    value: /etc/tanist/tls/{{ .certFilename }}
  - name: TANIST_TLS_KEY_FILE
    value: /etc/tanist/tls/{{ .certKeyFilename }}
  - name: TANIST_TLS_CA_FILE
    value: /etc/tanist/tls/{{ .certCAFilename }}
  - name: TANIST_TLS_AUTH_CLIENTS
    value: {{ get (dict "true" "yes" "false" "no" "no" "no" "optional" "optional") (toString .authClients) | default "yes" | quote }}
  {{- end }}
  {{- end }}
  {{- if and .isHook (include "tanist.on" (list $ "auth.enabled")) }}
  {{- /* The hook of the upgrade that adds the password runs before its secret exists. */}}
  - name: TANIST_PASSWORD
    valueFrom:
      secretKeyRef:
        name: {{ include "tanist.secret" . | quote }}
        key: {{ include "tanist.passwordKey" . | quote }}
        optional: true
  {{- else if include "tanist.on" (list $ "auth.enabled") }}
  - name: TANIST_PASSWORD_FILE
    value: /etc/tanist/secret/password
  {{- if include "tanist.on" (list $ "auth.sentinel") }}
  - name: TANIST_SENTINEL_PASSWORD_FILE
    value: /etc/tanist/secret/password
  {{- end }}
  {{- end }}
{{- end }}

{{- define "tanist.mounts" -}}
{{- if not (include "tanist.isCluster" .) -}}
- name: config
  mountPath: /etc/tanist/topology.conf
  subPath: topology.conf
{{ end -}}
- name: nodes
  mountPath: /etc/tanist/nodes
  readOnly: true
{{- if and (not .isHook) (include "tanist.on" (list $ "auth.enabled")) }}
- name: secret
  mountPath: /etc/tanist/secret
  readOnly: true
{{- end }}
{{- if include "tanist.on" (list $ "tls.enabled") }}
- name: tls
  mountPath: /etc/tanist/tls
  readOnly: true
{{- end }}
{{- end }}

{{- define "tanist.volumes" -}}
{{- $name := include "tanist.name" . -}}
- name: config
  configMap:
    name: {{ $name }}
- name: nodes
  configMap:
    name: {{ $name }}-{{ if include "tanist.isCluster" . }}cluster{{ else }}nodes{{ end }}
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
{{- end }}
