{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- $name := include "tanist.name" . }}
{{- $key := include "tanist.passwordKey" . }}
{{- $given := .Values.auth.password }}
{{- $password := include "tanist.text" $given }}
{{- /* YAML has changed what was typed if it has read a fraction, a word such as yes, or more digits than a float has. */}}
{{- if not (or (kindIs "string" $given) (kindIs "invalid" $given) (kindIs "int64" $given) (regexMatch "^[0-9]{1,15}$" $password)) }}
{{- fail "auth.password was not read as text: put it in quotes, or use --set-string" }}
{{- end }}
{{- $old := dig "data" $key "" (lookup "v1" "Secret" .Release.Namespace $name) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
type: Opaque
data:
  {{ $key | quote }}: {{ b64enc $password | default $old | default (randAlphaNum 24 | b64enc) | quote }}
{{- end }}
