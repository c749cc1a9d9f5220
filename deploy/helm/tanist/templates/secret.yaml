{{- if and (include "tanist.on" (list $ "auth.enabled")) (not .Values.auth.existingSecret) }}
{{- $name := include "tanist.name" . }}
{{- $key := include "tanist.passwordKey" . }}
{{- $old := dig "data" $key "" (lookup "v1" "Secret" .Release.Namespace $name) }}
{{- $password := include "tanist.text" .Values.auth.password }}
{{- /* An upgrade may keep a number that is the password already. */}}
{{- if ne (b64enc $password) $old }}
{{- $password = include "tanist.typed" (list "auth.password" .Values.auth.password) }}
{{- end }}
{{- if not (or $password $old) }}
# This password is random, and differs each time that the chart is rendered without access to Kubernetes. The pods follow such a
# change, but their clients may not: with Argo CD or `helm template`, set auth.existingSecret or auth.password.
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
type: Opaque
data:
  {{ $key | quote }}: {{ b64enc $password | default $old | default (randAlphaNum 24 | b64enc) | quote }}
  {{ print $key "-extra" | quote }}: {{ include "tanist.typed" (list "auth.extraPassword" .Values.auth.extraPassword) | b64enc | quote }}
{{- end }}
