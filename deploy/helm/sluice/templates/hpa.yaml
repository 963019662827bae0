{{- if (.Values.autoscaling).enabled }}
{{- $values := .Values.autoscaling }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "sluice.name" . }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: {{ include "sluice.name" . }}}
  minReplicas: {{ .Values.replicas }}
  maxReplicas: {{ $values.maxReplicas | default 10 }}
  metrics:
    {{- if $values.metrics }}
    {{- toYaml $values.metrics | nindent 4 }}
    {{- else }}
    - type: Resource
      resource:
        name: cpu
        {{- if $values.targetCPU }}
        target: {type: AverageValue, averageValue: {{ quote $values.targetCPU }}}
        {{- else }}
        target: {type: Utilization, averageUtilization: 70}
        {{- end }}
    {{- end }}
  behavior:
    scaleDown:
      selectPolicy: {{ ternary "Disabled" "Max" (eq (toString $values.scaleIn) "false") }}
      stabilizationWindowSeconds: 900
      # One pod drains at a time. Kubernetes allows a period of at most half an hour.
      policies:
        - {type: Pods, value: 1, periodSeconds: {{ add (include "sluice.drainSeconds" .) 60 | min 1800 }}}
{{- end }}
