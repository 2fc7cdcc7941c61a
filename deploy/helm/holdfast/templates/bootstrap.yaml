{{- /*
The chart renders neither secrets nor the marker of the founding, so that no tool replaces or prunes them. This Job
creates them, and may run any number of times. It is not a hook, since `helm install --wait` runs those only before the
pods exist or after they are ready.
*/ -}}
{{- $name := include "holdfast.name" . }}
{{- $marker := include "holdfast.hasMarker" . }}
{{- $secrets := include "holdfast.generatedSecrets" . | fromJsonArray }}
{{- if or $marker $secrets }}
{{- $pod := include "holdfast.bootstrapPod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  # The pods of a Job cannot be changed, so each version has its own name.
  name: bootstrap-{{ $name }}-{{ sha256sum $pod | trunc 6 }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  # The pods may have to wait for machines or volumes. Each attempt takes ten minutes.
  backoffLimit: 100
  template: {{- $pod | nindent 4 }}
{{- if $secrets }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-renew
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  schedule: "17 3 * * *"
  # A run that is stuck must not keep the next one from starting.
  concurrencyPolicy: Replace
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      template:
        {{- $pod | nindent 8 }}
                - --renew
{{- end }}
{{- if dig "create" true (.Values.rbac | default dict) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-bootstrap
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-bootstrap
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
rules:
  {{- with $secrets }}
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson . }}, verbs: [get, create, patch]}
  {{- end }}
  {{- if $marker }}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-founded], verbs: [get, create, patch]}
  {{- with .Values.cluster.tlsSecretName }}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ quote . }}], verbs: [get]}
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-bootstrap
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-bootstrap}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-bootstrap, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
{{- end }}
