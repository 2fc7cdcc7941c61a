{{- if (.Values.ingress).enabled }}
{{- $ingress := .Values.ingress }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "holdfast.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations: {{ $ingress.annotations | default dict | toJson }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecretName }}
  tls: [{secretName: {{ quote . }}, hosts: {{ $ingress.hosts | default list | toJson }}}]
  {{- end }}
  rules:
    {{- range $ingress.hosts | default (list "") }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ include "holdfast.name" $ }}, port: {name: {{ $ingress.servicePort | default "http" }}}}}
    {{- end }}
{{- end }}
