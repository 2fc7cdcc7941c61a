{{/*
Whether the Job may found a cluster. Users' own secrets may outlive the namespace and its marker, and their clusters of
0.3.0 may have no marker. With those, it therefore founds only what Helm itself has installed with this chart.
*/}}
{{- define "holdfast.founds" -}}
{{- if not (include "holdfast.hasOwnEtcd" .) -}}
{{- else if not .Values.cluster.tlsSecretName -}}
yes
{{- else if include "holdfast.canLookUp" . -}}
  {{- $pods := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.name" .) -}}
  {{- if or (not $pods) (eq (dig "metadata" "annotations" "holdfast/founding" "" $pods) "automatic") }}yes{{ end -}}
{{- end -}}
{{- end -}}

{{/* Whether the Job keeps the marker. A later installation with Helm would otherwise found a manual cluster again. */}}
{{- define "holdfast.hasMarker" -}}
{{- if and (include "holdfast.hasOwnEtcd" .) (or (include "holdfast.founds" .) (include "holdfast.canLookUp" .)) }}yes{{ end -}}
{{- end -}}

{{/* The names of the secrets that the Job creates, as JSON. */}}
{{- define "holdfast.generatedSecrets" -}}
{{- $names := list -}}
{{- if and (include "holdfast.hasOwnEtcd" .) (not .Values.cluster.tlsSecretName) -}}
  {{- $names = append $names (include "holdfast.nodeSecret" .) -}}
{{- end -}}
{{- if include "holdfast.generatesTls" . }}{{ $names = append $names (include "holdfast.tlsSecret" .) }}{{ end -}}
{{- if include "holdfast.generatesTokens" . }}{{ $names = append $names (include "holdfast.tokenSecret" .) }}{{ end -}}
{{- toJson $names -}}
{{- end -}}

{{/* The template of the Job's pod. It ends with the arguments, so that a caller can add one. */}}
{{- define "holdfast.bootstrapPod" -}}
{{- $name := include "holdfast.name" . -}}
metadata:
  labels: {{- merge (dict "app.kubernetes.io/component" "founding") (include "holdfast.podLabels" . | fromYaml) | toYaml | nindent 4 }}
  annotations: {{ toJson .Values.podAnnotations }}
spec:
  {{- $account := dict "serviceAccountName" (printf "%s-bootstrap" $name) "automountServiceAccountToken" true }}
  {{- merge $account (include "holdfast.podSettings" . | fromYaml) | toYaml | nindent 2 }}
  {{- include "holdfast.podSecurity" . | nindent 2 }}
  {{- with (.Values.affinity).nodeAffinity }}
  affinity: {nodeAffinity: {{ toJson . }}}
  {{- end }}
  restartPolicy: OnFailure
  terminationGracePeriodSeconds: 1
  volumes:
    - {name: tmp, emptyDir: {medium: Memory}}
  containers:
    - name: bootstrap
      {{- include "holdfast.image" . | nindent 6 }}
      resources:
        requests: {cpu: 50m, memory: 64Mi}
        limits: {cpu: 500m, memory: 256Mi}
      {{- include "holdfast.containerSecurity" . | nindent 6 }}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
      command: [holdfast, cluster, bootstrap]
      args:
        - --namespace={{ .Release.Namespace }}
        - --node-secret={{ include "holdfast.nodeSecret" . }}
        {{- if not .Values.cluster.tlsSecretName }}
        - --node-names=holdfast-node,*.{{ include "holdfast.podDomain" . }}
        {{- end }}
        {{- if include "holdfast.generatesTls" . }}
        - --api-secret={{ include "holdfast.tlsSecret" . }}
        - {{ printf "--api-names=%s,localhost" (include "holdfast.dnsNames" . | fromJsonArray | join ",") | quote }}
        {{- end }}
        {{- if include "holdfast.generatesTokens" . }}
        - --token-secret={{ include "holdfast.tokenSecret" . }}
        {{- range include "holdfast.identities" . | fromJsonArray }}
        - --identities={{ .name }}
        {{- end }}
        {{- end }}
        {{- if include "holdfast.hasMarker" . }}
        - --nodes={{ include "holdfast.nodes" . }}
        - --marker={{ $name }}-founded
        {{- if not (include "holdfast.founds" .) }}
        - --founded
        {{- end }}
        {{- end }}
{{- end -}}
