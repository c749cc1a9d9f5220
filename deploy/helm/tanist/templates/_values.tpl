{{/* Which values take effect. defaults.yaml has all that the chart knows. */}}

{{/* Sets `.running` to the StatefulSet of the release. It is empty for a new release, and without access to Kubernetes. */}}
{{- define "tanist.findRunning" -}}
{{- if not (hasKey . "running") }}
{{- $_ := set . "running" (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "tanist.name" .)) }}
{{- end }}
{{- end }}

{{/* Not empty if the values turn quorum commit off. */}}
{{- define "tanist.isAsynchronous" -}}
{{- if and (include "tanist.text" .Values.quorumCommit) (not (include "tanist.quorumCommit" .)) }}yes{{ end }}
{{- end }}

{{/* Not empty if quorum commit is requested. Without the value, a release keeps what its topology file has. */}}
{{- define "tanist.quorumCommit" -}}
{{- if include "tanist.text" .Values.quorumCommit }}{{ include "tanist.on" (list $ "quorumCommit") }}
{{- else }}
{{- $name := print (include "tanist.name" .) (ternary "" "-cluster" (empty (include "tanist.isCluster" .))) }}
{{- if dig "data" "topology.conf" "" (lookup "v1" "ConfigMap" .Release.Namespace $name) | regexMatch "(?m)^quorum-commit yes$" }}yes{{ end }}
{{- end }}
{{- end }}

{{/* A value as JSON, under the key `value`. Takes a list of the chart's context and the name of the setting. */}}
{{- define "tanist.at" -}}
{{- $value := (first .).Values.AsMap }}
{{- range splitList "." (last .) }}{{ $value = get (ternary $value dict (kindIs "map" $value)) . }}{{ end }}
{{- toJson (dict "value" $value) }}
{{- end }}

{{/* A list of texts as JSON, under the key `value`. Takes the same as `tanist.at`. A single text is a list of one. */}}
{{- define "tanist.texts" -}}
{{- $value := (include "tanist.at" . | fromJson).value }}
{{- $texts := list }}
{{- range ternary $value (list $value) (kindIs "slice" $value) }}{{ $texts = append $texts (include "tanist.text" . | trim) }}{{ end }}
{{- toJson (dict "value" (compact $texts)) }}
{{- end }}

{{/* The commands of `replica.disableCommands`, as JSON: those that are `disabled`, and those that are `needed` by the pods. */}}
{{- define "tanist.commands" -}}
{{- $ofPods := splitList " " "ACL AUTH CLIENT CLUSTER CONFIG DBSIZE EXEC HELLO INFO MULTI PING PSYNC PUBLISH PUBSUB REPLCONF REPLICAOF ROLE SELECT SLAVEOF SUBSCRIBE TANIST" }}
{{- $own := print .Values.commonConfiguration "\n" .Values.replica.configuration }}
{{- $result := dict "disabled" list "needed" list }}
{{- range regexSplit "[, ]" ((include "tanist.texts" (list $ "replica.disableCommands") | fromJson).value | join "," | upper) -1 | compact | uniq }}
{{- /* A command can be renamed only once. */}}
{{- if not (regexMatch (printf `(?im)^\s*rename-command\s+["']?%s["']?\s` (regexQuoteMeta .)) $own) }}
{{- $kind := ternary "needed" "disabled" (has . $ofPods) }}
{{- $_ := set $result $kind (append (get $result $kind) .) }}
{{- end }}
{{- end }}
{{- toJson $result }}
{{- end }}

{{/* The class of the volumes: empty for the default one, and "-" for none. Kubernetes refuses to change it. */}}
{{- define "tanist.storageClass" -}}
{{- include "tanist.findRunning" . }}
{{- $class := include "tanist.text" (include "tanist.at" (list $ "replica.persistence.storageClass") | fromJson).value }}
{{- $claims := dig "spec" "volumeClaimTemplates" list .running }}
{{- if $class }}{{ $class }}
{{- else if $claims }}{{ with (first $claims).spec }}{{ if hasKey . "storageClassName" }}{{ .storageClassName | default "-" }}{{ end }}{{ end }}
{{- else }}{{ with .Values.global }}{{ include "tanist.text" (.storageClass | default .defaultStorageClass) }}{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if the cluster may have this kind of object. Without access to Kubernetes, Helm lists no kinds at all. */}}
{{- define "tanist.hasKind" -}}
{{- with (first .).Capabilities.APIVersions }}{{ if or (.Has (last $)) (not (.Has "apps/v1/StatefulSet")) }}yes{{ end }}{{ end }}
{{- end }}

{{/* The reasons why known values have no effect, as YAML. A name also stands for the values below it. */}}
{{- define "tanist.inactive" -}}
{{- $reasons := dict }}
{{- range list "auth.enabled" "tls.enabled" "cluster.enabled" "proxy.enabled" "masterService.enabled" "pdb.create" "networkPolicy.enabled" "replica.persistence.enabled" "metrics.enabled" "metrics.podMonitor.enabled" "metrics.serviceMonitor.enabled" }}
{{- if not (include "tanist.on" (list $ .)) }}
{{- $_ := set $reasons (splitList "." . | initial | join ".") (print . " is off") }}
{{- $_ = set $reasons . "" }}
{{- end }}
{{- end }}
{{- if include "tanist.isCluster" . }}
{{- range list "sentinel" "masterService" "auth.sentinel" "service.ports.sentinel" }}{{ $_ := set $reasons . "only for a group" }}{{ end }}
{{- $_ := set $reasons "sentinel.resources" "" }}
{{- $_ = set $reasons "replica.replicaCount" "a cluster has cluster.shards and cluster.replicas" }}
{{- end }}
{{- if not (include "tanist.archive" .) }}
{{- $_ := set $reasons "backup" "backup.archive is not set" }}
{{- else if ne .Values.backup.archive "volume" }}
{{- $_ := set $reasons "backup.persistence" "backup.archive is not the word volume" }}
{{- else if (.Values.backup.persistence | default dict).existingClaim }}
{{- range list "storageClass" "accessModes" "size" }}{{ $_ := set $reasons (print "backup.persistence." .) "backup.persistence.existingClaim replaces it" }}{{ end }}
{{- end }}
{{- if (.Values.auth | default dict).existingSecret }}
{{- range list "auth.password" "auth.extraPassword" }}{{ $_ := set $reasons . "auth.existingSecret replaces it" }}{{ end }}
{{- end }}
{{- if (.Values.pdb | default dict).minAvailable }}{{ $_ := set $reasons "pdb.maxUnavailable" "pdb.minAvailable replaces it" }}{{ end }}
{{- if .Values.replica.affinity }}
{{- $_ := set $reasons "replica.podAntiAffinityPreset" "replica.affinity replaces it" }}
{{- else if not (has (include "tanist.text" .Values.replica.podAntiAffinityPreset) (list "soft" "hard" "")) }}
{{- $_ := set $reasons "replica.podAntiAffinityPreset" "it is neither soft nor hard" }}
{{- end }}
{{- if not (include "tanist.memoryLimit" .) }}{{ $_ := set $reasons "replica.maxmemoryPercent" "replica.resources has no memory limit" }}{{ end }}
{{- if not (has (include "tanist.openShiftMode" .) (list "auto" "force" "disabled")) }}
{{- $_ := set $reasons "global.compatibility" "it is not auto, force or disabled" }}
{{- end }}
{{- $class := include "tanist.storageClass" . }}
{{- range list "global.storageClass" "global.defaultStorageClass" }}
{{- if not (include "tanist.on" (list $ "replica.persistence.enabled")) }}
{{- $_ := set $reasons . "replica.persistence.enabled is off" }}
{{- else if ne $class (include "tanist.text" (include "tanist.at" (list $ .) | fromJson).value) }}
{{- $_ := set $reasons . "another value or the existing release determines the class" }}
{{- end }}
{{- end }}
{{- if and (include "tanist.on" (list $ "networkPolicy.enabled")) (include "tanist.allowsExternal" .) }}
{{- range list "ingressNSMatchLabels" "ingressNSPodMatchLabels" }}{{ $_ := set $reasons (print "networkPolicy." .) "networkPolicy.allowExternal admits all clients" }}{{ end }}
{{- end }}
{{- if not (or (hasKey $reasons "metrics.serviceMonitor") (include "tanist.hasKind" (list $ "monitoring.coreos.com/v1/ServiceMonitor"))) }}
{{- $_ := set $reasons "metrics.serviceMonitor" "the Prometheus operator is not installed" }}
{{- end }}
{{- toYaml $reasons }}
{{- end }}

{{/*
A line for each value of a map that has no effect. Takes the `values`, their `defaults`, the `prefix` of their names, all
`reasons`, and the `reason` that applies to the whole map.
*/}}
{{- define "tanist.unusedIn" -}}
{{- range $key, $value := .values }}
{{- $name := print $.prefix $key }}
{{- $default := get $.defaults $key }}
{{- $isKnown := hasKey $.defaults $key }}
{{- $reason := ternary (get $.reasons $name) $.reason (hasKey $.reasons $name) }}
{{- if not $isKnown }}
{{- $reason = ternary $.reason "the chart has no such value" (empty $.defaults) }}
{{- range keys $.defaults }}
{{- if eq (lower .) (regexReplaceAll "[-_]" (lower $key) "") }}{{ $reason = printf "the chart has no such value; did you mean %s%s?" $.prefix . }}{{ end }}
{{- end }}
{{- end }}
{{- /* Kubernetes defines the keys of these maps. */}}
{{- $isOpen := and $isKnown (or (empty $default) (eq $key "resources")) }}
{{- if and (kindIs "map" $value) (not $isOpen) }}
{{- $defaults := ternary $default dict (kindIs "map" $default) }}
{{- include "tanist.unusedIn" (dict "values" $value "defaults" $defaults "prefix" (print $name ".") "reasons" $.reasons "reason" $reason) }}
{{- else if and $reason (not (has (toJson $value) (list "null" `""` "[]" "{}"))) }}
{{- if or (not $isKnown) (ne (include "tanist.text" $value) (include "tanist.text" $default)) }}
{{ $name }}: {{ $reason }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* A line for each value that has no effect, with its name and the reason. The values themselves may be secret. */}}
{{- define "tanist.unused" -}}
{{- $reasons := include "tanist.inactive" . | fromYaml }}
{{- $defaults := .Files.Get "defaults.yaml" | fromYaml }}
{{- /* A parent chart turns this one on with `enabled`. */}}
{{- $values := ternary .Values.AsMap (omit .Values.AsMap "enabled") (not (contains "/charts/" .Template.BasePath)) }}
{{- $lines := include "tanist.unusedIn" (dict "values" $values "defaults" $defaults "prefix" "" "reasons" $reasons "reason" "") }}
{{- range (include "tanist.commands" . | fromJson).needed }}
{{- $lines = printf "%s\nreplica.disableCommands: the pods need %s; deny it to your users with ACL rules instead" $lines . }}
{{- end }}
{{- trim $lines }}
{{- end }}
