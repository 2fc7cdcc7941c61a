{{/* The agent's container, without the fields in which the DaemonSet and the sidecar differ. */}}
{{- define "holdfast.agentContainer" -}}
{{- $agent := .Values.agent -}}
name: holdfast-agent
{{ include "holdfast.image" . }}
command: [holdfast, agent]
args:
  - --sessions
  - --socket=/run/holdfast/agent.sock
  # The clients run as other users. Only those that mount the socket's folder can reach it.
  - --socket-mode=666
  - --data-dir=/var/lib/holdfast/agent
  # The kubelet and Prometheus must reach this address, which has no TLS or authentication. It serves metrics, health
  # checks and rate limits, but no locks.
  - --http=[::]:7440
  - --insecure
  - {{ include "holdfast.endpoints" (list . $agent.endpoints $agent.caSecretName) | print "--endpoints=" | quote }}
  {{- if $agent.caSecretName }}
  - --ca=/etc/holdfast/ca/ca.crt
  {{- end }}
  {{- if $agent.tokenSecretName }}
  - --token-file=/etc/holdfast/token/token
  {{- end }}
  {{- if $agent.rulesConfigMap }}
  - --rules=/etc/holdfast/rules
  {{- end }}
  {{- range $agent.extraArgs }}
  - {{ quote . }}
  {{- end }}
{{- with .Values.extraEnv }}
env: {{ toJson . }}
{{- end }}
ports:
  - {name: agent-metrics, containerPort: 7440}
# As a sidecar, the agent must pass this before the pod's other containers start.
startupProbe:
  httpGet: {path: /healthz, port: agent-metrics}
  periodSeconds: 1
  failureThreshold: 60
livenessProbe:
  httpGet: {path: /healthz, port: agent-metrics}
  periodSeconds: 10
  failureThreshold: 6
resources: {{ toJson $agent.resources }}
{{ include "holdfast.containerSecurity" . }}
volumeMounts:
  - {name: holdfast-socket, mountPath: /run/holdfast}
  - {name: holdfast-state, mountPath: /var/lib/holdfast}
  {{- if $agent.caSecretName }}
  - {name: holdfast-ca, mountPath: /etc/holdfast/ca, readOnly: true}
  {{- end }}
  {{- if $agent.tokenSecretName }}
  - {name: holdfast-token, mountPath: /etc/holdfast/token, readOnly: true}
  {{- end }}
  {{- if $agent.rulesConfigMap }}
  - {name: holdfast-rules, mountPath: /etc/holdfast/rules, readOnly: true}
  {{- end }}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end -}}

{{- define "holdfast.agentInputVolumes" -}}
{{- $agent := .Values.agent -}}
{{- with $agent.caSecretName }}
- name: holdfast-ca
  secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with $agent.tokenSecretName }}
- name: holdfast-token
  secret: {secretName: {{ quote . }}, items: [{key: {{ quote $agent.tokenKey }}, path: token}]}
{{- end }}
{{- with $agent.rulesConfigMap }}
- name: holdfast-rules
  configMap: {name: {{ quote . }}}
{{- end }}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end -}}

{{/*
The next two templates are for charts that depend on this one, and are part of its interface. Pass them
.Subcharts.holdfast. This one is an entry of initContainers, so the agent starts before the pod's other containers and
stops after them.
*/}}
{{- define "holdfast.sidecar" -}}
- restartPolicy: Always
  {{- include "holdfast.agentContainer" . | nindent 2 }}
{{- end -}}

{{/* Entries of volumes. They outlive a restart of the agent's container, and with them its sessions. */}}
{{- define "holdfast.sidecarVolumes" -}}
- name: holdfast-socket
  emptyDir: {medium: Memory}
- name: holdfast-state
  emptyDir: {medium: Memory}
{{- include "holdfast.agentInputVolumes" . }}
{{- end -}}
