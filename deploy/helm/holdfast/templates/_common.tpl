{{/*
`helm upgrade --reuse-values` does not add the defaults of a newer chart. Templates therefore read the values that came
after 0.2.0 in a way that allows them to be missing, as in (.Values.service).type.
*/}}

{{/* The limit leaves room for the suffixes of services and pods, and for the revision label of a StatefulSet. */}}
{{- define "holdfast.name" -}}
{{- $name := contains "holdfast" .Release.Name | ternary .Release.Name (printf "%s-holdfast" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 46 | trimAll "-" -}}
{{- end -}}

{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: {{ .Values.mode }}
{{- /* A selector is immutable, so the API server itself refuses a change between the two kinds of etcd. */}}
{{- if include "holdfast.hasOwnEtcd" . }}
holdfast/etcd: built-in
{{- end }}
{{- end -}}

{{- define "holdfast.labels" -}}
{{- $labels := dict "app.kubernetes.io/version" .Chart.AppVersion "app.kubernetes.io/managed-by" .Release.Service -}}
{{- merge $labels (include "holdfast.selector" . | fromYaml) (.Values.commonLabels | default dict) | toYaml -}}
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

{{/* OpenShift assigns the user and the group itself, and refuses pods that ask for others. */}}
{{- define "holdfast.isOpenShift" -}}
{{- $openshift := (.Values.global).openshift -}}
{{- if and (kindIs "map" $openshift) $openshift.enabled }}yes{{ end -}}
{{- end -}}

{{/* This alone meets the restricted profile, so that the sidecar needs nothing from the pod that includes it. */}}
{{- define "holdfast.containerSecurity" -}}
{{- $context := dict "runAsNonRoot" true "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true
    "capabilities" (dict "drop" (list "ALL")) "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if not (include "holdfast.isOpenShift" .) -}}
  {{- $context = merge $context (dict "runAsUser" 7420 "runAsGroup" 7420) -}}
{{- end -}}
securityContext: {{- mergeOverwrite $context (.Values.securityContext | default dict) | toYaml | nindent 2 }}
{{- end -}}

{{/* The group lets a pod write its volume and read its secrets. */}}
{{- define "holdfast.podSecurity" -}}
{{- $context := dict "fsGroupChangePolicy" "OnRootMismatch" -}}
{{- if not (include "holdfast.isOpenShift" .) }}{{ $_ := set $context "fsGroup" 7420 }}{{ end -}}
securityContext: {{- mergeOverwrite $context (.Values.podSecurityContext | default dict) | toYaml | nindent 2 }}
{{- end -}}

{{- define "holdfast.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- $account.name | default (empty $account.create | ternary "" (include "holdfast.name" .)) -}}
{{- end -}}

{{/* The fields that the pods of the release have in common. */}}
{{- define "holdfast.podSettings" -}}
automountServiceAccountToken: false
# Kubernetes would otherwise set variables such as HOLDFAST_PORT for a service of that name.
enableServiceLinks: false
{{- with include "holdfast.serviceAccount" . }}
serviceAccountName: {{ quote . }}
{{- end }}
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

{{/* The next four templates are empty if the answer is no. */}}
{{- define "holdfast.isServer" -}}
{{- if has .Values.mode (list "single" "cluster") }}yes{{ end -}}
{{- end -}}

{{- define "holdfast.hasOwnEtcd" -}}
{{- if and (eq .Values.mode "cluster") (not .Values.etcd.endpoints) }}yes{{ end -}}
{{- end -}}

{{- define "holdfast.generatesTls" -}}
{{- $given := or .Values.insecure .Values.tls.secretName .Values.tls.certManager.issuerRef -}}
{{- if and (include "holdfast.hasOwnEtcd" .) (not $given) }}yes{{ end -}}
{{- end -}}

{{- define "holdfast.generatesTokens" -}}
{{- $wanted := or .Values.auth.identities (not .Values.insecure) -}}
{{- if and (include "holdfast.hasOwnEtcd" .) $wanted (not .Values.auth.secretName) }}yes{{ end -}}
{{- end -}}

{{/* This is empty under `helm template` and Argo CD, where `lookup` returns nothing, and not even an empty list. */}}
{{- define "holdfast.canLookUp" -}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}yes{{ end -}}
{{- end -}}

{{- define "holdfast.tokenSecret" -}}
{{- if include "holdfast.generatesTokens" . -}}
{{- include "holdfast.name" . }}-api-tokens
{{- else -}}
{{- .Values.auth.secretName -}}
{{- end -}}
{{- end -}}

{{/* auth.identities as JSON. If the chart generates the tokens, it adds the administrator and Prometheus. */}}
{{- define "holdfast.identities" -}}
{{- $identities := .Values.auth.identities | default list -}}
{{- if include "holdfast.generatesTokens" . -}}
  {{- $added := dict "admin" "admin" -}}
  {{- if .Values.serviceMonitor.enabled }}{{ $added = merge $added (dict .Values.serviceMonitor.identity "reader") }}{{ end -}}
  {{- range $identities }}{{ $_ := unset $added .name }}{{ end -}}
  {{- range $name, $role := $added }}{{ $identities = append $identities (dict "name" $name "role" $role) }}{{ end -}}
{{- end -}}
{{- toJson $identities -}}
{{- end -}}

{{/* The identity with which commands in a pod run: the first administrator, or else the first of all. */}}
{{- define "holdfast.operator" -}}
{{- $identities := include "holdfast.identities" . | fromJsonArray -}}
{{- $name := (first $identities).name | default "" -}}
{{- range reverse $identities }}{{ if eq (get . "role") "admin" }}{{ $name = .name }}{{ end }}{{ end -}}
{{- $name -}}
{{- end -}}

{{- define "holdfast.nodeSecret" -}}
{{- .Values.cluster.tlsSecretName | default (printf "%s-node-tls" (include "holdfast.name" .)) -}}
{{- end -}}

{{- define "holdfast.tlsSecret" -}}
{{- if .Values.tls.certManager.issuerRef -}}
{{- .Values.tls.secretName | default (printf "%s-tls" (include "holdfast.name" .)) -}}
{{- else if include "holdfast.generatesTls" . -}}
{{- include "holdfast.name" . }}-api-tls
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

{{/* The DNS names of a certificate for the API that the chart generates or requests, as JSON. */}}
{{- define "holdfast.dnsNames" -}}
{{- $name := include "holdfast.name" . -}}
{{- $settings := .Values.tls.certManager -}}
{{- $names := list $name (printf "%s.%s" $name .Release.Namespace) -}}
{{- range list (include "holdfast.host" .) (printf "*.%s" (include "holdfast.podDomain" .)) -}}
  {{- $names = concat $names (list . (printf "%s.%s" . $settings.clusterDomain)) -}}
{{- end -}}
{{- concat $names ($settings.extraDnsNames | default list) (.Values.tls.extraDnsNames | default list) | toJson -}}
{{- end -}}

{{/* The source of a volume with a secret. Only the listed keys are mounted, so that no pod gets the key of a CA. */}}
{{- define "holdfast.certificateVolume" -}}
secret:
  secretName: {{ quote . }}
  defaultMode: 288  # 0440
  items: [{key: ca.crt, path: ca.crt}, {key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
{{- end -}}

{{/*
Joins a list of endpoints. It takes the root context, the list, and the name of the secret with their CA. In a trial
without that secret, the prefix http:// lets secrets travel without TLS.
*/}}
{{- define "holdfast.endpoints" -}}
{{- $endpoints := join "," (index . 1) -}}
{{- if and (first .).Values.insecure (not (last .)) (not (contains "://" $endpoints)) }}http://{{ end }}{{ $endpoints }}
{{- end -}}
