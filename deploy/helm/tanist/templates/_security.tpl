{{/* The security contexts of pods and containers. */}}

{{- define "tanist.openShiftMode" -}}
{{ include "tanist.text" (include "tanist.at" (list $ "global.compatibility.openshift.adaptSecurityContext") | fromJson).value | default "auto" }}
{{- end }}

{{/* Not empty if the platform chooses the user and the group. A release that runs with its own keeps them, like its files. */}}
{{- define "tanist.hasAssignedUser" -}}
{{- include "tanist.findRunning" . }}
{{- $mode := include "tanist.openShiftMode" . }}
{{- if eq $mode "force" }}yes
{{- else if and (eq $mode "auto") (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
{{- if not (dig "spec" "template" "spec" "securityContext" "runAsUser" 0 .running) }}yes{{ end }}
{{- end }}
{{- end }}

{{/* The field `securityContext`. Takes a list of the chart's context, the defaults, and the name of the setting. */}}
{{- define "tanist.securityContext" -}}
{{- $context := index . 1 }}
{{- $own := (include "tanist.at" (list (first .) (last .)) | fromJson).value | default dict }}
{{- range $key, $value := omit $own "enabled" }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $context $key }}{{ else }}{{ $_ := set $context $key $value }}{{ end }}
{{- end }}
{{- if include "tanist.hasAssignedUser" (first .) }}{{ $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}{{ end }}
{{- if or (kindIs "invalid" $own.enabled) (include "tanist.on" (list (first .) (print (last .) ".enabled"))) -}}
securityContext: {{- toYaml $context | nindent 2 }}
{{- end }}
{{- end }}

{{- define "tanist.podSecurity" -}}
{{- $defaults := dict "runAsNonRoot" true "runAsUser" 999 "runAsGroup" 999 "fsGroup" 999 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- include "tanist.securityContext" (list $ $defaults "replica.podSecurityContext") }}
{{- end }}

{{/* Takes the chart's context, with `isSentinel` for that container. */}}
{{- define "tanist.containerSecurity" -}}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- $hasOwn := and .isSentinel .Values.sentinel.containerSecurityContext }}
{{- include "tanist.securityContext" (list $ $defaults (print (ternary "replica" "sentinel" (not $hasOwn)) ".containerSecurityContext")) }}
{{- end }}

{{/* Not empty if the network policy admits all clients. */}}
{{- define "tanist.allowsExternal" -}}
{{- if kindIs "invalid" (.Values.networkPolicy | default dict).allowExternal }}yes{{ else }}{{ include "tanist.on" (list $ "networkPolicy.allowExternal") }}{{ end }}
{{- end }}
