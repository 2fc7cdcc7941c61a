{{- if and .Values.networkPolicy.enabled (ne .Values.mode "sidecar") }}
{{- $server := include "holdfast.isServer" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "holdfast.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  {{- /* A rule with an empty list of peers would allow everybody, so such rules are left out. */}}
  ingress:
    {{- if and $server .Values.networkPolicy.clients }}
    - from: {{ toJson .Values.networkPolicy.clients }}
      ports: [{port: 7420}, {port: 7421}, {port: 7422}]
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{ toJson . }}
      ports: [{port: {{ empty $server | ternary 7440 7422 }}}]
    {{- end }}
    {{- if $server }}
    # The nodes reach each other, and `kubectl exec` can run the command line against the service.
    - from:
        - podSelector:
            matchLabels: {{- include "holdfast.selector" . | nindent 14 }}
      {{- if include "holdfast.hasOwnEtcd" . }}
      ports: [{port: 7420}, {port: 7430}, {port: 7431}, {port: 7432}, {port: 7433}]
    - from:
        - podSelector:
            matchLabels: {{- merge (dict "app.kubernetes.io/component" "founding") (include "holdfast.selector" . | fromYaml) | toYaml | nindent 14 }}
      ports: [{port: 7431}]
      {{- else }}
      ports: [{port: 7420}, {port: 7430}]
      {{- end }}
    {{- end }}
{{- end }}
