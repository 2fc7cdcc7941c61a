{{- /* Refuses combinations of values that values.schema.json cannot explain well. It renders nothing. */ -}}
{{- $values := .Values }}
{{- $ownEtcd := include "holdfast.hasOwnEtcd" . }}
{{- $identities := include "holdfast.identities" . | fromJsonArray }}
{{- if include "holdfast.isServer" . }}
  {{- if not (or $values.insecure (include "holdfast.tlsSecret" .)) }}
    {{- fail "a server needs tls.secretName or tls.certManager.issuerRef; for a trial, set insecure=true" }}
  {{- end }}
  {{- if not (or $values.insecure $identities) }}
    {{- fail "a server needs auth.identities; for a trial, set insecure=true" }}
  {{- end }}
  {{- if ne (empty $identities) (empty (include "holdfast.tokenSecret" .)) }}
    {{- fail "set both auth.identities and auth.secretName, which is the secret with their tokens" }}
  {{- end }}
  {{- if and $values.tls.certManager.issuerRef (not $values.tls.certManager.issuerRef.name) }}
    {{- fail "tls.certManager.issuerRef needs a name" }}
  {{- end }}
  {{- $names := list }}
  {{- /* Running servers would only log these mistakes, and then fail at their next start. */}}
  {{- range $identities }}
    {{- if has .name $names }}{{ fail (printf "auth.identities has the name %s twice" .name) }}{{ end }}
    {{- if and (eq (get . "role") "admin") .allow }}
      {{- fail (printf "the identity %s cannot have allow, because an administrator may do everything" .name) }}
    {{- end }}
    {{- $names = append $names .name }}
  {{- end }}
  {{- if and $values.serviceMonitor.enabled $names (not (has $values.serviceMonitor.identity $names)) }}
    {{- fail (printf "serviceMonitor.identity is %s, which is not in auth.identities" $values.serviceMonitor.identity) }}
  {{- end }}
  {{- if hasKey (include "holdfast.settings" . | fromJson) "tls.client_ca" }}
    {{- fail "the chart does not support tls.client_ca, because its probes cannot present a certificate" }}
  {{- end }}
{{- else if not $values.agent.endpoints }}
  {{- fail "an agent needs agent.endpoints" }}
{{- else if not (or $values.agent.caSecretName $values.insecure (join "," $values.agent.endpoints | contains "://")) }}
  {{- fail "an agent needs agent.caSecretName; to send tokens without TLS, begin agent.endpoints with http://" }}
{{- end }}
{{- if ($values.ingress).enabled }}
  {{- if not (include "holdfast.isServer" .) }}
    {{- fail "ingress.enabled is used only with mode=single or mode=cluster" }}
  {{- else if not $identities }}
    {{- fail "an Ingress needs auth.identities, because it forwards every route" }}
  {{- else if not (or $values.ingress.tlsSecretName $values.ingress.externalTls $values.insecure) }}
    {{- fail "an Ingress needs ingress.tlsSecretName; if a balancer or the controller's own certificate provides TLS, set ingress.externalTls=true" }}
  {{- end }}
{{- end }}
{{- if and $values.cluster.tlsSecretName (not $ownEtcd) }}
  {{- fail "cluster.tlsSecretName is used only with mode=cluster, and without etcd.endpoints" }}
{{- end }}
{{- if $ownEtcd }}
  {{- range $key, $value := omit $values.etcd "quotaBytes" }}
    {{- if $value }}
      {{- fail (printf "etcd.%s is for an external etcd, and needs etcd.endpoints" $key) }}
    {{- end }}
  {{- end }}
  {{- range $key, $_ := include "holdfast.settings" . | fromJson }}
    {{- if has $key (list "data_dir" "etcd.endpoints" "etcd.prefix" "cluster.nodes") }}
      {{- fail (printf "server.settings cannot set %s, because the pods could start without their locks" $key) }}
    {{- end }}
  {{- end }}
  {{- if eq (include "holdfast.nodeSecret" .) (include "holdfast.tlsSecret" .) }}
    {{- fail "cluster.tlsSecretName needs a CA of its own, because its certificates give full access to etcd" }}
  {{- end }}
{{- else if eq $values.mode "cluster" }}
  {{- if and $values.etcd.clientCertificate (not $values.etcd.tlsSecretName) }}
    {{- fail "etcd.clientCertificate needs etcd.tlsSecretName" }}
  {{- end }}
  {{- if ne (empty $values.etcd.user) (empty $values.etcd.passwordSecretName) }}
    {{- fail "set both etcd.user and etcd.passwordSecretName" }}
  {{- end }}
  {{- if not (or $values.etcd.tlsSecretName $values.insecure (join "," $values.etcd.endpoints | contains "://")) }}
    {{- fail "an external etcd needs etcd.tlsSecretName; to use it without TLS, begin etcd.endpoints with http://" }}
  {{- end }}
{{- else if $values.etcd.endpoints }}
  {{- fail "etcd.endpoints is used only with mode=cluster" }}
{{- end }}
{{- if ne $values.mode "sidecar" }}
  {{- $name := include "holdfast.name" . }}
  {{- if not (regexMatch "^[a-z]" $name) }}
    {{- fail "the name of a service must begin with a letter; choose another release name, or set fullnameOverride" }}
  {{- end }}
  {{- /* Another mode or name means other volumes or another log, which knows none of the held locks. */}}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
    {{- $labels := .spec.selector.matchLabels | default dict }}
    {{- $mode := get $labels "app.kubernetes.io/component" }}
    {{- if and (eq (get $labels "app.kubernetes.io/name") "holdfast") (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
      {{- if ne $mode $values.mode }}
        {{- fail (printf "the mode cannot change from %s to %s, because the pods would start without their locks" $mode $values.mode) }}
      {{- else if ne .metadata.name $name }}
        {{- fail (printf "the name cannot change from %s to %s, because the pods would start without their locks" .metadata.name $name) }}
      {{- else if ne (hasKey $labels "holdfast/etcd") (not (empty $ownEtcd)) }}
        {{- fail "a release cannot change between an external and the built-in etcd, because the pods would start without their locks; keep etcd.endpoints as it was" }}
      {{- else if $ownEtcd }}
        {{- include "holdfast.checkReduction" (list $ .) }}
        {{- include "holdfast.checkRollout" (list $ .) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
