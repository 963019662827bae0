{{- /* bootstrap-expect is not part of the pods' checksum, so that scaling does not restart them. */ -}}
{{- $config := printf "%s\nbootstrap-expect: %s" (include "sluice.config" .) (include "sluice.bootstrapExpect" .) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.name" . }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
data:
  {{- /* One file per Kubernetes node in media.addresses. A pod reads the file of the node that it runs on. */}}
  {{- range $node, $address := .Values.media.addresses }}
  {{ $node }}.yaml: |
    {{- $config | nindent 4 }}
    advertise: {{ trimAll "[]" $address | quote }}
  {{- else }}
  sluice.yaml: |
    {{- $config | nindent 4 }}
  {{- end }}
