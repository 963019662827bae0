{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sluice.name" . }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "sluice.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: http}
        - {port: media, protocol: UDP}
        - {port: media-tcp}
        {{- if include "sluice.hasTurnTLSListener" . }}
        - {port: turn-tls}
        {{- end }}
        {{- range $setting, $p := include "sluice.streamPorts" . | fromYaml }}
        - {port: {{ $setting }}, protocol: {{ $p.protocol }}}
        {{- end }}
    - ports:
        - {port: cluster}
      from:
        - podSelector:
            matchLabels: {{- include "sluice.selector" . | nindent 14 }}
    # Probes come from the Kubernetes node, which is always allowed.
    {{- with .Values.networkPolicy.metricsFrom }}
    - ports:
        - {port: admin}
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
