{{/* The template of the servers' pods. */}}
{{- define "holdfast.serverPod" -}}
{{- $name := include "holdfast.name" . }}
{{- $tls := include "holdfast.tlsSecret" . }}
{{- $scheme := empty $tls | ternary "HTTP" "HTTPS" }}
{{- $cluster := eq .Values.mode "cluster" }}
{{- $ownEtcd := include "holdfast.hasOwnEtcd" . }}
{{- $secrets := dict "tls" $tls "tokens" (include "holdfast.tokenSecret" .) }}
{{- $alive := printf "httpGet: {path: /healthz, port: http, scheme: %s}" $scheme }}
{{- if $ownEtcd }}
{{- $_ := set $secrets "node-tls" (include "holdfast.nodeSecret" .) }}
{{- /* Only the supervisor runs while a pod waits for a cluster. It restarts a node that hangs itself. */}}
{{- $alive = "tcpSocket: {port: supervisor}" }}
{{- else if $cluster }}
{{- $secrets = merge $secrets (dict "etcd-tls" .Values.etcd.tlsSecretName "etcd-password" .Values.etcd.passwordSecretName) }}
{{- end -}}
metadata:
  labels: {{- include "holdfast.podLabels" . | nindent 4 }}
  annotations: {{ merge (dict "checksum/config" (include "holdfast.configChecksum" .)) (.Values.podAnnotations | default dict) | toJson }}
spec:
  {{- include "holdfast.podSettings" . | nindent 2 }}
  # After the delay, a leader hands over, and then waits for open calls for stop_timeout.
  terminationGracePeriodSeconds: {{ include "holdfast.stopDelay" . | add 30 }}
  {{- include "holdfast.podSecurity" . | nindent 2 }}
  {{- $pods := dict "matchLabels" (include "holdfast.selector" . | fromYaml) }}
  {{- $affinity := .Values.affinity | default dict | deepCopy }}
  {{- $apart := .Values.cluster.topologyKey | default (empty $ownEtcd | ternary "topology.kubernetes.io/zone" "") }}
  {{- if and $cluster $apart }}
  {{- $rule := dict "topologyKey" $apart "labelSelector" $pods }}
  {{- $affinity = merge $affinity (dict "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $rule))) }}
  {{- end }}
  {{- with $affinity }}
  affinity: {{ toJson . }}
  {{- end }}
  {{- if .Values.topologySpreadConstraints }}
  topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
  {{- else if and $cluster (not $apart) }}
  # Pods share a machine only if there are fewer machines than pods, and prefer different zones.
  topologySpreadConstraints:
    - topologyKey: kubernetes.io/hostname
      maxSkew: 1
      whenUnsatisfiable: DoNotSchedule
      nodeTaintsPolicy: Honor
      labelSelector: {{ toJson $pods }}
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector: {{ toJson $pods }}
  {{- end }}
  containers:
    - name: holdfast
      {{- include "holdfast.image" . | nindent 6 }}
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - {name: HOLDFAST_BACKUP_DIR, value: /var/lib/holdfast/backups}
        - {name: HOLDFAST_DEFAULTS, value: {{ include "holdfast.defaults" . | quote }}}
        {{- if $ownEtcd }}
        # With these, `kubectl exec` runs the command line without flags.
        - {name: HOLDFAST_ENDPOINTS, value: "{{ include "holdfast.host" . }}:7420"}
        {{- if $tls }}
        - {name: HOLDFAST_CA, value: /etc/holdfast/tls/ca.crt}
        {{- end }}
        {{- with include "holdfast.operator" . }}
        - {name: HOLDFAST_TOKEN_FILE, value: /etc/holdfast/tokens/{{ . }}}
        {{- end }}
        {{- end }}
        {{- range .Values.extraEnv }}
        - {{ toJson . }}
        {{- end }}
      command: [holdfast, server]
      args:
        - --config=/etc/holdfast/config/holdfast.toml
        {{- if and $cluster (not $ownEtcd) }}
        - --node=$(POD_NAME)
        # Each node is in a zone of its own, because of the anti-affinity.
        - --zone=$(POD_NAME)
        - --set=node.address=$(POD_NAME).{{ include "holdfast.podDomain" . }}:7430
        - --set=node.client_address=$(POD_NAME).{{ include "holdfast.podDomain" . }}:7420
        {{- end }}
        {{- range $key, $value := include "holdfast.settings" . | fromJson }}
        - {{ printf "--set=%s=%s" $key (include "holdfast.text" $value) | quote }}
        {{- end }}
      ports:
        - {name: grpc, containerPort: 7420}
        {{- if .Values.server.resp }}
        - {name: resp, containerPort: 7421}
        {{- end }}
        - {name: http, containerPort: 7422}
        {{- if $cluster }}
        - {name: peer, containerPort: 7430}
        {{- end }}
        {{- if $ownEtcd }}
        - {name: supervisor, containerPort: 7431}
        - {name: etcd-client, containerPort: 7432}
        - {name: etcd-peer, containerPort: 7433}
        {{- end }}
      # A server may need a while to load a large state.
      startupProbe:
        {{ $alive }}
        periodSeconds: 1
        failureThreshold: 300
      readinessProbe:
        httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
        periodSeconds: 2
        {{- if $cluster }}
        # A rollout stops the next pod as soon as this one is ready, because a parallel StatefulSet may ignore
        # minReadySeconds. The delay lets clients and the other nodes find this one first.
        initialDelaySeconds: 15
        {{- end }}
      livenessProbe:
        {{ $alive }}
        periodSeconds: 10
        failureThreshold: 6
      resources: {{ toJson .Values.server.resources }}
      {{- include "holdfast.containerSecurity" . | nindent 6 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/holdfast}
        - {name: config, mountPath: /etc/holdfast/config, readOnly: true}
        {{- range $volume, $secret := $secrets }}
        {{- if $secret }}
        - {name: {{ $volume }}, mountPath: /etc/holdfast/{{ $volume }}, readOnly: true}
        {{- end }}
        {{- end }}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ $name }}}
    {{- range $volume, $secret := $secrets }}
    {{- if $secret }}
    - name: {{ $volume }}
      {{- if and $ownEtcd (ne $volume "tokens") }}
      {{- include "holdfast.certificateVolume" $secret | nindent 6 }}
      {{- else }}
      secret: {secretName: {{ quote $secret }}, defaultMode: 288}  # 0440
      {{- end }}
    {{- end }}
    {{- end }}
    {{- range .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end -}}
