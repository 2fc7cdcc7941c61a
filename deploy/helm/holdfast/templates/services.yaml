{{- $server := include "holdfast.isServer" . }}
{{- if $server }}
# For clients. Any node accepts any request.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7420}
    {{- if .Values.server.resp }}
    - {name: resp, port: 7421}
    {{- end }}
    - {name: http, port: 7422}
---
{{- end }}
{{- if ne .Values.mode "sidecar" }}
# Lists every pod, ready or not, so that nodes find each other and Prometheus finds all of them.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}-pods
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: metrics, port: {{ empty $server | ternary 7440 7422 }}}
{{- end }}
