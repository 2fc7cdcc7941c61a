{{/* The limit leaves room for the suffixes of services and pods, and for the revision label of a StatefulSet. */}}
{{- define "holdfast.name" -}}
{{- $name := contains "holdfast" .Release.Name | ternary .Release.Name (printf "%s-holdfast" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 46 | trimAll "-" -}}
{{- end -}}

{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: {{ .Values.mode }}
{{- end -}}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "holdfast.podLabels" -}}
{{- merge (include "holdfast.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml -}}
{{- end -}}

{{/* Prints a string, a number or a boolean. Helm reads numbers as floats, which `toString` may give an exponent. */}}
{{- define "holdfast.text" -}}
{{- kindIs "string" . | ternary . (toJson .) -}}
{{- end -}}

{{- define "holdfast.image" -}}
{{- $tag := include "holdfast.text" (.Values.image.tag | default .Chart.AppVersion) -}}
image: {{ list (printf "%s:%s" .Values.image.repository $tag) .Values.image.digest | compact | join "@" | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end -}}

{{/* This alone meets the restricted profile, so that the sidecar needs nothing from the pod that includes it. */}}
{{- define "holdfast.containerSecurity" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 7420
  runAsGroup: 7420
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
  seccompProfile: {type: RuntimeDefault}
{{- end -}}

{{/* The fields that the pods of servers and agents have in common. */}}
{{- define "holdfast.podSettings" -}}
automountServiceAccountToken: false
# Kubernetes would otherwise set variables such as HOLDFAST_PORT for a service of that name.
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end -}}

{{/* These two templates are empty if the answer is no. */}}
{{- define "holdfast.isServer" -}}
{{- if has .Values.mode (list "single" "cluster") }}yes{{ end -}}
{{- end -}}

{{- define "holdfast.tlsSecret" -}}
{{- if .Values.tls.certManager.issuerRef -}}
{{- .Values.tls.secretName | default (printf "%s-tls" (include "holdfast.name" .)) -}}
{{- else -}}
{{- .Values.tls.secretName -}}
{{- end -}}
{{- end -}}

{{/* The name under which clients in any namespace reach the servers. Every certificate must have it. */}}
{{- define "holdfast.host" -}}
{{ include "holdfast.name" . }}.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* The domain below which each pod has a name of its own. */}}
{{- define "holdfast.podDomain" -}}
{{ include "holdfast.name" . }}-pods.{{ .Release.Namespace }}.svc
{{- end -}}
