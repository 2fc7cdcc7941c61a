{{- if eq .Values.mode "agent" }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "holdfast.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  # The old agent must be gone before the new one can take the socket.
  updateStrategy:
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  template:
    metadata:
      labels: {{- include "holdfast.podLabels" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "holdfast.podSettings" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- with .Values.podSecurityContext }}
      securityContext: {{ toJson . }}
      {{- end }}
      terminationGracePeriodSeconds: 5
      initContainers:
        # The kubelet creates both folders for root.
        - name: folders
          {{- include "holdfast.image" . | nindent 10 }}
          command: [chown, {{ include "holdfast.text" ((.Values.securityContext).runAsUser | default 7420) | quote }}, /run/holdfast, /var/lib/holdfast]
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [CHOWN]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: holdfast-socket, mountPath: /run/holdfast}
            - {name: holdfast-state, mountPath: /var/lib/holdfast}
      containers:
        - {{- include "holdfast.agentContainer" . | nindent 10 }}
          readinessProbe:
            httpGet: {path: /healthz, port: agent-metrics}
            periodSeconds: 5
      volumes:
        - name: holdfast-socket
          hostPath: {path: {{ printf "%s/socket" .Values.agent.hostPath | quote }}, type: DirectoryOrCreate}
        # This folder has the IDs of sessions and leases, so no other pod may mount it.
        - name: holdfast-state
          hostPath: {path: {{ printf "%s/state" .Values.agent.hostPath | quote }}, type: DirectoryOrCreate}
        {{- include "holdfast.agentInputVolumes" . | indent 8 }}
{{- end }}
