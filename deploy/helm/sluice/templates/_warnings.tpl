{{- /* Values that are accepted but probably do not do what was meant, one per line. NOTES.txt prints them. */ -}}
{{- define "sluice.warnings" -}}
{{- if not (contains "/" .Values.image.repository) }}
The image {{ include "sluice.image" . }} names no registry. Unless it is on every Kubernetes node, push it and set image.repository.
{{- end }}

{{- range $key, $advice := include "sluice.managedKeys" . | fromYaml }}
{{- if hasKey ($.Values.config | default dict) $key }}
config.{{ $key }} is ignored: {{ $advice }}.
{{- end }}
{{- end }}
{{- if and (get (.Values.config | default dict) "turn-tls") (not (.Values.turnTLS).enabled) }}
The port of config.turn-tls is neither exposed nor allowed by the NetworkPolicy: use turnTLS.enabled and turnTLS.port.
{{- end }}
{{- if and .Values.trustedProxies (get (.Values.config | default dict) "trusted-proxies") }}
trustedProxies is ignored: config.trusted-proxies is set.
{{- end }}

{{- if (.Values.autoscaling).enabled }}
{{- if not (get (.Values.config | default dict) "record-store") }}
The recordings of a pod that the autoscaler removes are unavailable until it returns: set config.record-store.
{{- end }}
{{- if gt (include "sluice.drainSeconds" . | int) 1740 }}
The autoscaler may remove a pod every 30 minutes, so several drain at once if a drain takes all of drainSeconds.
{{- end }}
{{- if .Values.media.addresses }}
With autoscaling, media.addresses must list every Kubernetes node that may be added: a pod on another one does not start. media.externalIP needs no list.
{{- end }}
{{- end }}

{{- $secret := include "sluice.secret" . }}
{{- $found := dict }}
{{- if include "sluice.usesSecret" . }}{{ $found = lookup "v1" "Secret" .Release.Namespace $secret }}{{ end }}
{{- /* Nothing is known about an existing Secret that cannot be read. */}}
{{- if or $found (not .Values.secrets.existing) }}
{{- $keys := ternary (dict "tokens" "") ($found.data | default dict) (empty $found) }}
{{- range $setting, $key := include "sluice.secretFiles" . | fromYaml }}
{{- if not (hasKey $keys $key) }}
secrets.files.{{ $setting }} names the key {{ $key }}, which the Secret {{ $secret }} lacks, so the pods cannot start. Add it, or set secrets.existing to a Secret that has it.
{{- end }}
{{- end }}
{{- end }}

{{- if not (or .Values.trustedProxies (get (.Values.config | default dict) "trusted-proxies")) }}
{{- if .Values.ingress.enabled }}
All clients share the limits of the ingress controller's address: set trustedProxies to its network.
{{- else if and (ne .Values.service.type "ClusterIP") (ne (toString .Values.service.externalTrafficPolicy) "Local") }}
Clients share the limits of the Kubernetes nodes' addresses: set service.externalTrafficPolicy=Local.
{{- end }}
{{- end }}

{{- if and .Values.ingress.enabled .Values.tlsSecret }}
With tlsSecret the pods accept only HTTPS: make sure that ingress.annotations tell the controller to use it.
{{- end }}
{{- if and .Values.ingress.enabled (.Values.turnTLS).enabled (not .Values.nodeURL) }}
Clients look for TURN over TLS at the host of {{ include "sluice.url" . }}, and an Ingress carries only HTTP: forward TCP port {{ include "sluice.turnTLSPort" . }} to the Service, or set nodeURL.
{{- end }}
{{- end }}
