{{- /*
helm upgrade --reuse-values does not load the defaults of a newer chart. Every template must therefore work without the
values that chart 0.1.0 lacks: write (.Values.turnTLS).enabled, and repeat a default that is not empty.
*/ -}}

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
{{- else }}{{ ternary "http" "https" (empty .Values.tlsSecret) }}://{{ include "sluice.name" . }}.{{ .Release.Namespace }}.svc{{ if ne (int .Values.service.port) (ternary 80 443 (empty .Values.tlsSecret)) }}:{{ .Values.service.port }}{{ end }}
{{- end }}
{{- end }}

{{- define "sluice.caSecret" -}}
{{ .Values.cluster.caSecret | default (printf "%s-ca" (include "sluice.name" .)) }}
{{- end }}

{{- define "sluice.secret" -}}
{{ .Values.secrets.existing | default (printf "%s-tokens" (include "sluice.name" .)) }}
{{- end }}

{{- /* "true" if the pods mount sluice.secret. */ -}}
{{- define "sluice.usesSecret" -}}
{{ if or (not .Values.open) (include "sluice.secretFiles" . | fromYaml) }}true{{ end }}
{{- end }}

{{- define "sluice.image" -}}
{{- $tag := .Values.image.tag }}
{{- /* A number from a values file is a float, which would be printed with an exponent. */}}
{{- if kindIs "float64" $tag }}{{ $tag = int64 $tag | toString }}{{ end }}
{{- .Values.image.repository }}:{{ $tag | default .Chart.AppVersion }}
{{- end }}

{{- /* "true" if the chart creates the service account. The role of media.externalIP must not go to the default one. */ -}}
{{- define "sluice.createsServiceAccount" -}}
{{ if or (.Values.serviceAccount).create (and .Values.media.externalIP (not (.Values.serviceAccount).name)) }}true{{ end }}
{{- end }}

{{- /* Empty: the namespace's default account. */ -}}
{{- define "sluice.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (ternary "" (include "sluice.name" .) (empty (include "sluice.createsServiceAccount" .))) }}
{{- end }}

{{- /* The number of voters in a cluster of the given size, as votersFor in cluster/reconcile.go. */ -}}
{{- define "sluice.voters" -}}
{{ if lt (int .) 3 }}1{{ else if lt (int .) 5 }}3{{ else }}5{{ end }}
{{- end }}

{{- /* By default the smallest majority that a node accepts, so that a pod that cannot start does not block the others. */ -}}
{{- define "sluice.bootstrapExpect" -}}
{{- $replicas := int .Values.replicas }}
{{- with .Values.bootstrapExpect }}{{ . }}{{ else }}{{ if lt $replicas 3 }}1{{ else if lt $replicas 6 }}3{{ else }}5{{ end }}{{ end }}
{{- end }}

{{- /* The port of TURN over TLS. Empty: disabled. */ -}}
{{- define "sluice.turnTLSPort" -}}
{{ if (.Values.turnTLS).enabled }}{{ .Values.turnTLS.port | default 5349 | int }}{{ end }}
{{- end }}

{{- /* "true" if TURN over TLS has a port of its own, and does not share that of HTTPS. */ -}}
{{- define "sluice.hasTurnTLSListener" -}}
{{- with include "sluice.turnTLSPort" . }}{{ if ne (int .) (int $.Values.service.port) }}true{{ end }}{{ end }}
{{- end }}

{{- /* A node advertises the port on which it listens for TURN, so a shared port has the same number in the pod. */ -}}
{{- define "sluice.httpPort" -}}
{{ if include "sluice.hasTurnTLSListener" . }}8080{{ else }}{{ include "sluice.turnTLSPort" . | default 8080 }}{{ end }}
{{- end }}

{{- /* The port and protocol of those of rtmp, srt and rtsp that are enabled, by name, as YAML. */ -}}
{{- define "sluice.streamPorts" -}}
{{- range $name, $default := dict "rtmp" 1935 "srt" 8890 "rtsp" 8554 }}
{{- $values := get $.Values $name | default dict }}
{{- if $values.enabled }}
{{ $name }}: {port: {{ $values.port | default $default | int }}, protocol: {{ ternary "UDP" "TCP" (eq $name "srt") }}}
{{- end }}
{{- end }}
{{- end }}

{{- /* The size and storageClass of each node's volumes, by name, as YAML. */ -}}
{{- define "sluice.claims" -}}
{{- $claims := dict "data" .Values.persistence }}
{{- if (.Values.recordings).dedicatedVolume }}
{{- $_ := set $claims "recordings" (merge (deepCopy .Values.recordings) (dict "size" "50Gi")) }}
{{- end }}
{{- toYaml $claims }}
{{- end }}

{{- /* Converts a Kubernetes quantity such as 1.5Gi to bytes. */ -}}
{{- define "sluice.bytes" -}}
{{- $units := dict "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 }}
{{- $unit := regexFind "[A-Za-z]*$" . }}
{{- mulf (trimSuffix $unit . | float64) (get $units $unit) | int64 }}
{{- end }}

{{- /* The installed StatefulSet as YAML. Empty without one, or without access to Kubernetes. */ -}}
{{- define "sluice.installed" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.name" .) | toYaml }}
{{- end }}

{{- /* The number of pods of an installed StatefulSet that may vote. */ -}}
{{- define "sluice.possibleVoters" -}}
{{ get ((.metadata).annotations | default dict) "sluice/listed-voters" | default (.spec).replicas | int }}
{{- end }}

{{- /*
The number of pods. With autoscaling it is still rendered, because removing the field would reset it to 1. Once the
autoscaler has set it, Helm 4 may not change it, so a higher minimum is left to the autoscaler.
*/ -}}
{{- define "sluice.size" -}}
{{- $size := int .Values.replicas }}
{{- if (.Values.autoscaling).enabled }}
{{- $installed := include "sluice.installed" . | fromYaml }}
{{- $current := int ($installed.spec).replicas }}
{{- $size = max $size $current }}
{{- if not $installed.spec }}{{- /* It was deleted without its pods, to change its volumes. */}}
{{- $autoscaler := lookup "autoscaling/v2" "HorizontalPodAutoscaler" .Release.Namespace (include "sluice.name" .) }}
{{- $size = max $size (int ($autoscaler.status).currentReplicas) (int ($autoscaler.status).desiredReplicas) }}
{{- end }}
{{- range ($installed.metadata).managedFields }}
{{- if and $current (eq (toString .subresource) "scale") }}{{ $size = $current }}{{ end }}
{{- end }}
{{- end }}
{{- $size }}
{{- end }}
