{{- $server := include "holdfast.isServer" . }}
{{- $plain := or (not $server) (not (include "holdfast.tlsSecret" .)) }}
{{- /* A mesh would otherwise go by the names of the ports. The port called grpc also carries HTTP. */}}
{{- $stream := $plain | ternary "tcp" "tls" }}
{{- $http := $plain | ternary "http" "https" }}
{{- if $server }}
{{- $service := .Values.service | default dict }}
# For clients. Any node accepts any request.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  {{- with $service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- range $field, $value := omit $service "annotations" "nodePorts" }}
  {{- if $value }}
  {{ $field }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7420, appProtocol: {{ $stream }}{{ with ($service.nodePorts).grpc }}, nodePort: {{ . }}{{ end }}}
    {{- if .Values.server.resp }}
    - {name: resp, port: 7421, appProtocol: {{ $stream }}{{ with ($service.nodePorts).resp }}, nodePort: {{ . }}{{ end }}}
    {{- end }}
    - {name: http, port: 7422, appProtocol: {{ $http }}{{ with ($service.nodePorts).http }}, nodePort: {{ . }}{{ end }}}
---
{{- end }}
{{- if ne .Values.mode "sidecar" }}
# Lists every pod, ready or not, so that nodes find each other and Prometheus finds all of them.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}-pods
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: metrics, port: {{ empty $server | ternary 7440 7422 }}, appProtocol: {{ $http }}}
    {{- if include "holdfast.hasOwnEtcd" . }}
    - {name: peer, port: 7430, appProtocol: tls}
    - {name: supervisor, port: 7431, appProtocol: tls}
    - {name: etcd-client, port: 7432, appProtocol: tls}
    - {name: etcd-peer, port: 7433, appProtocol: tls}
    {{- end }}
{{- end }}
