{{- /* Generated once: an existing Secret keeps its content. */ -}}
{{- if not .Values.cluster.caSecret }}
{{- $name := include "sluice.caSecret" . }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- if $old }}
  ca.pem: {{ index $old.data "ca.pem" }}
  {{- else }}
  {{- $ca := genCAWithKey (include "sluice.name" .) 3650 (genPrivateKey "ecdsa") }}
  ca.pem: {{ printf "%s%s" $ca.Cert $ca.Key | b64enc }}
  {{- end }}
---
{{- end }}
{{- if and (include "sluice.usesSecret" .) (not .Values.secrets.existing) }}
{{- $name := include "sluice.secret" . }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- if $old }}
  tokens: {{ $old.data.tokens }}
  {{- else }}
  tokens: {{ printf "%s * publish,subscribe,record,moderate,admin\n" (randAlphaNum 32) | b64enc }}
  {{- end }}
{{- end }}
