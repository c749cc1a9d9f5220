{{- if include "tanist.on" (list $ "networkPolicy.enabled") }}
{{- $name := include "tanist.name" . }}
{{- $policy := .Values.networkPolicy }}
{{- $hasBackup := include "tanist.archive" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "tanist.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [tanist, tanist-proxy{{ if $hasBackup }}, tanist-backup{{ end }}]}
  policyTypes: [Ingress]
  ingress:
    # Only the pods of the release reach all ports, such as the bus of a cluster.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: {{ .Release.Name | quote }}
            matchExpressions:
              - {key: app.kubernetes.io/name, operator: In, values: [tanist, tanist-proxy, tanist-reshard{{ if $hasBackup }}, tanist-backup{{ end }}]}
    - ports:
        - port: 6379
        {{- if not (include "tanist.isCluster" .) }}
        - port: 6380
        - port: 26379
        {{- end }}
      {{- if not (include "tanist.allowsExternal" .) }}
      from:
        - podSelector:
            matchLabels:
              {{ $name }}-client: "true"
        {{- if or $policy.ingressNSMatchLabels $policy.ingressNSPodMatchLabels }}
        - podSelector:
            matchLabels: {{- include "tanist.strings" $policy.ingressNSPodMatchLabels | nindent 14 }}
          {{- with $policy.ingressNSMatchLabels }}
          namespaceSelector:
            matchLabels: {{- include "tanist.strings" . | nindent 14 }}
          {{- end }}
        {{- end }}
      {{- end }}
    {{- if include "tanist.on" (list $ "metrics.enabled") }}
    - ports: [{port: 9121}, {port: 9122}, {port: 9123}{{ if $hasBackup }}, {port: 9124}{{ end }}]
    {{- end }}
    {{- with $policy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
