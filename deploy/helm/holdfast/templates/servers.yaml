{{- if include "holdfast.isServer" . }}
{{- $name := include "holdfast.name" . }}
{{- $cluster := eq .Values.mode "cluster" }}
{{- $pod := include "holdfast.serverPod" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
data:
  holdfast.toml: |
    {{- print (include "holdfast.config" .) (include "holdfast.identityTables" .) | nindent 4 }}
    {{- if include "holdfast.hasOwnEtcd" . }}

    [cluster]
    nodes = {{ include "holdfast.nodes" . | toJson }}
    follow_nodes = true
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  {{- if include "holdfast.hasOwnEtcd" . }}
  annotations:
    holdfast/founding: {{ include "holdfast.founds" . | empty | ternary "manual" "automatic" }}
    holdfast/pod-checksum: {{ sha256sum $pod | quote }}
  {{- end }}
spec:
  serviceName: {{ $name }}-pods
  replicas: {{ $cluster | ternary .Values.cluster.replicas 1 }}
  # A node is not ready until the cluster has a leader, so none may wait for another to start.
  podManagementPolicy: Parallel
  {{- if eq (.Values.server.updateStrategy | default "") "OnDelete" }}
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- else }}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  {{- end }}
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.server.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.server.storage.size }}}
{{- /* A budget for a single server could only allow its eviction, or block every drain of its machine. */}}
{{- if $cluster }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
{{- end }}
{{- end }}
