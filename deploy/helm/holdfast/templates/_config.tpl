{{/* server.settings as flat JSON. `--set server.settings.ttl.recovery=30s` makes a nested map of one setting. */}}
{{- define "holdfast.settings" -}}
{{- $flat := dict -}}
{{- range $key, $value := .Values.server.settings -}}
  {{- if kindIs "map" $value -}}
    {{- range $name, $inner := $value }}{{ $_ := set $flat (printf "%s.%s" $key $name) $inner }}{{ end -}}
  {{- else -}}
    {{- $_ := set $flat $key $value -}}
  {{- end -}}
{{- end -}}
{{- toJson $flat -}}
{{- end -}}

{{/* The configuration file of the servers. A JSON string, list of strings or boolean is also valid TOML. */}}
{{- define "holdfast.config" -}}
{{- $tls := include "holdfast.tlsSecret" . -}}
data_dir = "/var/lib/holdfast/data"
listen = "0.0.0.0:7420"
http_listen = "[::]:7422"
insecure = {{ .Values.insecure }}
{{- if and .Values.insecure (not (or (include "holdfast.operator" .) .Values.auth.identities)) }}
local_admin = true
{{- end }}
{{- if .Values.server.resp }}
resp_listen = "[::]:7421"
resp_tls = {{ not (empty $tls) }}
{{- end }}
{{- if $tls }}

[tls]
cert = "/etc/holdfast/tls/tls.crt"
key = "/etc/holdfast/tls/tls.key"
{{- end }}
{{- if include "holdfast.hasOwnEtcd" . }}

[etcd]
quota_bytes = {{ toJson .Values.etcd.quotaBytes }}

[node]
listen = "0.0.0.0:7430"
ca = "/etc/holdfast/node-tls/ca.crt"
cert = "/etc/holdfast/node-tls/tls.crt"
key = "/etc/holdfast/node-tls/tls.key"
peers = "holdfast-node"
{{- else if eq .Values.mode "cluster" }}
{{- $etcd := .Values.etcd }}

[etcd]
endpoints = {{ include "holdfast.endpoints" (list . $etcd.endpoints $etcd.tlsSecretName) | toJson }}
prefix = {{ $etcd.prefix | default (printf "/holdfast.%s.%s" .Release.Namespace (include "holdfast.name" .)) | toJson }}
quota_bytes = {{ toJson $etcd.quotaBytes }}
{{- if $etcd.tlsSecretName }}
ca = "/etc/holdfast/etcd-tls/ca.crt"
{{- end }}
{{- if $etcd.clientCertificate }}
cert = "/etc/holdfast/etcd-tls/tls.crt"
key = "/etc/holdfast/etcd-tls/tls.key"
{{- end }}
{{- if $etcd.user }}
user = {{ toJson $etcd.user }}
password_file = "/etc/holdfast/etcd-password/password"
{{- end }}

[node]
listen = "0.0.0.0:7430"
{{- if $tls }}
ca = "/etc/holdfast/tls/ca.crt"
cert = "/etc/holdfast/tls/tls.crt"
key = "/etc/holdfast/tls/tls.key"
# The CA may also sign the certificates of other workloads, which must not be able to act as nodes.
peers = {{ include "holdfast.host" . | toJson }}
{{- end }}
{{- end }}
{{- if eq .Values.mode "cluster" }}

[ttl]
failover = "2s"
{{- end }}
{{- end -}}

{{/* The next part of that file. */}}
{{- define "holdfast.identityTables" -}}
{{- range include "holdfast.identities" . | fromJsonArray }}

[[identity]]
token_file = {{ printf "/etc/holdfast/tokens/%s" .name | toJson }}
{{- range $key, $value := omit . "allow" }}
{{ $key }} = {{ toJson $value }}
{{- end }}
{{- if hasKey . "allow" }}
allow = [
  {{- range .allow }}
  { prefix = {{ toJson .prefix }}, verbs = {{ toJson .verbs }} },
  {{- end }}
]
{{- end }}
{{- end }}
{{- end -}}

{{/* What a server reads only when it starts, so that a change must replace the pods. */}}
{{- define "holdfast.configChecksum" -}}
{{- $identities := include "holdfast.identityTables" . -}}
{{- $reloads := dig "reload_identities" true (include "holdfast.settings" . | fromJson) | toString | eq "true" -}}
{{- if $reloads }}{{ $identities = empty $identities | toString }}{{ end -}}
{{- print (include "holdfast.config" .) $identities | sha256sum -}}
{{- end -}}

{{/* The time for which a pod delays its stop while the quorum needs it, in seconds. */}}
{{- define "holdfast.stopDelay" -}}
{{- include "holdfast.hasOwnEtcd" . | empty | ternary 0 (dig "stopDelaySeconds" 600 .Values.cluster) | int -}}
{{- end -}}

{{/* The value of HOLDFAST_DEFAULTS. The configuration file and server.settings override it. */}}
{{- define "holdfast.defaults" -}}
reload_identities=true
{{- if include "holdfast.hasOwnEtcd" . }}
cluster.stop_delay={{ include "holdfast.stopDelay" . }}s
{{- end }}
{{- if not (hasKey (include "holdfast.settings" . | fromJson) "audit_log") }}
audit_log=/var/lib/holdfast/audit.jsonl
audit_file_bytes=32MiB
audit_keep_bytes=1GiB
audit_keep_for=365d
{{- end }}
{{- end -}}

{{/* The value of cluster.nodes. Running pods follow it. */}}
{{- define "holdfast.nodes" -}}
{{- $nodes := list -}}
{{- range until (int .Values.cluster.replicas) -}}
  {{- $pod := printf "%s-%d" (include "holdfast.name" $) . -}}
  {{- $nodes = append $nodes (printf "%s=%s.%s" $pod $pod (include "holdfast.podDomain" $)) -}}
{{- end -}}
{{- join "," $nodes -}}
{{- end -}}
