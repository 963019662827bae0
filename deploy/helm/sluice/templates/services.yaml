{{- $name := include "sluice.name" . }}
# DNS names for the nodes to reach each other. They must resolve before the nodes are ready, or the cluster cannot form.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: {{ .Values.cluster.port }}, targetPort: cluster}
    - {name: admin, port: 9090, targetPort: admin}
---
# Any node can serve any request.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if and .Values.service.externalTrafficPolicy (ne .Values.service.type "ClusterIP") }}
  externalTrafficPolicy: {{ .Values.service.externalTrafficPolicy }}
  {{- end }}
  selector: {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: http, port: {{ .Values.service.port }}, targetPort: http}
    {{- if include "sluice.hasTurnTLSListener" . }}
    - {name: turn-tls, port: {{ include "sluice.turnTLSPort" . }}, targetPort: turn-tls}
    {{- end }}
    {{- range $setting, $p := include "sluice.streamPorts" . | fromYaml }}
    - {name: {{ $setting }}, port: {{ $p.port }}, targetPort: {{ $setting }}, protocol: {{ $p.protocol }}}
    {{- end }}
