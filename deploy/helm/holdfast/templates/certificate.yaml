{{- if and (include "holdfast.isServer" .) .Values.tls.certManager.issuerRef }}
{{- $name := include "holdfast.name" . }}
{{- $settings := .Values.tls.certManager }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  secretName: {{ include "holdfast.tlsSecret" . | quote }}
  issuerRef: {{ toJson $settings.issuerRef }}
  privateKey: {algorithm: ECDSA}
  # Nodes present the certificate to each other as clients too.
  usages: [digital signature, server auth, client auth]
  dnsNames: {{ include "holdfast.dnsNames" . }}
{{- end }}
