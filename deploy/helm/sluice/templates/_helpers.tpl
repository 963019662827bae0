{{- define "sluice.name" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) }}
{{- $name | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "sluice.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "sluice.labels" -}}
{{ include "sluice.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "sluice.url" -}}
{{- if .Values.url }}{{ .Values.url }}
{{- else if .Values.ingress.enabled }}{{ ternary "https" "http" (ne .Values.ingress.tlsSecret "") }}://{{ .Values.ingress.host }}
{{- else }}http://{{ include "sluice.name" . }}.{{ .Release.Namespace }}.svc{{ if ne (int .Values.service.port) 80 }}:{{ .Values.service.port }}{{ end }}
{{- end }}
{{- end }}

{{- define "sluice.caSecret" -}}
{{ .Values.cluster.caSecret | default (printf "%s-ca" (include "sluice.name" .)) }}
{{- end }}

{{- define "sluice.secret" -}}
{{ .Values.secrets.existing | default (printf "%s-tokens" (include "sluice.name" .)) }}
{{- end }}

{{- /* The configuration file. Settings that differ between pods are in the StatefulSet. */ -}}
{{- define "sluice.config" -}}
{{- $config := dict "url" (include "sluice.url" .) "drain-deadline" (printf "%ds" (int .Values.drainSeconds)) "log-format" "json" }}
{{- if .Values.open }}
{{- $_ := set $config "open" true }}
{{- else }}
{{- range $setting, $key := .Values.secrets.files }}
{{- $_ := set $config $setting (printf "/etc/sluice/secrets/%s" $key) }}
{{- end }}
{{- end }}
{{- merge (deepCopy .Values.config) $config | toYaml }}
{{- end }}
