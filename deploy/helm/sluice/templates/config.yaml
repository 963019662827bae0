apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" . }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
data:
  {{- /* One file per Kubernetes node in media.addresses. A pod reads the file of the node that it runs on. */}}
  {{- range $node, $address := .Values.media.addresses }}
  {{ $node }}.yaml: |
    {{- include "sluice.config" $ | nindent 4 }}
    advertise: {{ $address }}
  {{- else }}
  sluice.yaml: |
    {{- include "sluice.config" . | nindent 4 }}
  {{- end }}
