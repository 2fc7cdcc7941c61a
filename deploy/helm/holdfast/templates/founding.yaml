{{- /*
Empty pods never found a cluster by themselves, because they cannot know that there was none before. This Job permits it
once. It is not a hook, since `helm install --wait` runs those only before the pods exist or after they are ready.
*/ -}}
{{- $name := include "holdfast.name" . }}
{{- $job := include "holdfast.foundingJob" . }}
{{- if $job }}
{{- $component := dict "app.kubernetes.io/component" "founding" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $job }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  # The pods may have to wait for machines or volumes. Each attempt takes ten minutes.
  backoffLimit: 100
  template:
    metadata:
      labels: {{- merge $component (include "holdfast.podLabels" . | fromYaml) | toYaml | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "holdfast.podSettings" . | nindent 6 }}
      {{- include "holdfast.podSecurity" . | nindent 6 }}
      {{- with (.Values.affinity).nodeAffinity }}
      affinity: {nodeAffinity: {{ toJson . }}}
      {{- end }}
      restartPolicy: OnFailure
      containers:
        - name: found
          {{- include "holdfast.image" . | nindent 10 }}
          env:
            - name: FOUNDED
              valueFrom: {configMapKeyRef: {name: {{ $name }}-founded, key: note, optional: true}}
          command:
            - sh
            - -c
            - |
              if [ -n "$FOUNDED" ]; then echo "$FOUNDED"; exit 0; fi
              exec holdfast cluster found --config /etc/holdfast/config/holdfast.toml --timeout 10m
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: 500m, memory: 256Mi}
          {{- include "holdfast.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - {name: config, mountPath: /etc/holdfast/config, readOnly: true}
            - {name: node-tls, mountPath: /etc/holdfast/node-tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: node-tls
          {{- include "holdfast.certificateVolume" (include "holdfast.nodeSecret" .) | nindent 10 }}
{{- end }}
{{- if and (include "holdfast.hasOwnEtcd" .) (include "holdfast.canLookUp" .) }}
---
# A rollback creates the Job of its revision again, and a new installation would render one. Helm creates this object
# before either can happen, and never deletes it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-founded
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations: {helm.sh/hook: "pre-rollback,pre-delete{{ if not $job }},pre-upgrade{{ end }}"}
data:
  note: This release may have had a cluster already, so the chart does not found another one.
{{- end }}
