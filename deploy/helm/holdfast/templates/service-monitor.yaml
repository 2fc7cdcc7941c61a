{{- if and .Values.serviceMonitor.enabled (ne .Values.mode "sidecar") }}
{{- $server := include "holdfast.isServer" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "holdfast.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "holdfast.labels" . | fromYaml) (.Values.serviceMonitor.labels | default dict) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  endpoints:
    # Only the service of the pods has a port of this name, so each pod is scraped once.
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if and $server (include "holdfast.tlsSecret" .) }}
      scheme: https
      tlsConfig:
        serverName: {{ include "holdfast.host" . }}
        ca:
          secret: {name: {{ include "holdfast.tlsSecret" . | quote }}, key: ca.crt}
      {{- end }}
      {{- if and $server (include "holdfast.tokenSecret" .) }}
      authorization:
        credentials: {name: {{ include "holdfast.tokenSecret" . | quote }}, key: {{ quote .Values.serviceMonitor.identity }}}
      {{- end }}
      # The alert rules expect the job `holdfast` for servers, and tell clusters apart by `namespace` and `cluster`.
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ empty $server | ternary "holdfast-agent" "holdfast" }}}
        - {action: replace, targetLabel: cluster, replacement: {{ include "holdfast.name" . }}}
{{- end }}
