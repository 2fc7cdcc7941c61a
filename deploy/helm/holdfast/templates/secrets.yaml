{{- /*
The secrets that a cluster with the built-in etcd generates. An upgrade reads them back, and `helm uninstall` keeps them
with the volumes. A rendering that cannot read them back makes them immutable, so that the API server refuses to replace
them with those of the next rendering.
*/ -}}
{{- if include "holdfast.hasOwnEtcd" . }}
{{- $immutable := empty (include "holdfast.canLookUp" .) }}
{{- $certificates := dict }}
{{- if not .Values.cluster.tlsSecretName }}
  {{- $names := list "holdfast-node" (printf "*.%s" (include "holdfast.podDomain" .)) }}
  {{- $_ := set $certificates (include "holdfast.nodeSecret" .) (dict "names" $names) }}
{{- end }}
{{- if include "holdfast.generatesTls" . }}
  {{- /* Loopback is for `kubectl port-forward`. */}}
  {{- $names := append (include "holdfast.dnsNames" . | fromJsonArray) "localhost" }}
  {{- $_ := set $certificates (include "holdfast.tlsSecret" .) (dict "names" $names "addresses" (list "127.0.0.1")) }}
{{- end }}
{{- range $secret, $wanted := $certificates }}
{{- $old := lookup "v1" "Secret" $.Release.Namespace $secret }}
{{- $data := $old.data }}
{{- $names := join "," $wanted.names }}
{{- /* A certificate is issued again when its names change. Its CA stays, so clients need nothing new. */}}
{{- if ne $names (dig "metadata" "annotations" "holdfast/names" "" $old) }}
  {{- $ca := "" }}
  {{- if $data }}
    {{- $ca = buildCustomCert (get $data "ca.crt") (get $data "ca.key") }}
  {{- else }}
    {{- $ca = genCA (printf "%s CA" $secret) 3650 }}
  {{- end }}
  {{- $cert := genSignedCert (first $wanted.names) ($wanted.addresses | default list) $wanted.names 3650 $ca }}
  {{- $data = dict "ca.crt" (b64enc $ca.Cert) "ca.key" (b64enc $ca.Key) "tls.crt" (b64enc $cert.Cert) "tls.key" (b64enc $cert.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" $ | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep, holdfast/names: {{ quote $names }}}
type: kubernetes.io/tls
immutable: {{ or $immutable ($old.immutable | default false) }}
data: {{ toJson $data }}
{{- end }}
{{- if include "holdfast.generatesTokens" . }}
{{- $secret := include "holdfast.tokenSecret" . }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $secret }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
immutable: {{ or $immutable ($old.immutable | default false) }}
data:
  {{- range include "holdfast.identities" . | fromJsonArray }}
  {{ quote .name }}: {{ dig "data" .name (randAlphaNum 48 | b64enc) $old | quote }}
  {{- end }}
{{- end }}
{{- end }}
