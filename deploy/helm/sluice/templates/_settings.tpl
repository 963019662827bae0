{{- /* The settings of a node: its configuration file and its environment. */ -}}

{{- /* The entries of secrets.files that apply, as YAML. */ -}}
{{- define "sluice.secretFiles" -}}
{{- $files := dict }}
{{- range $setting, $key := .Values.secrets.files }}
{{- if and $key (not (and $.Values.open (hasPrefix "auth-" $setting))) }}{{ $_ := set $files $setting $key }}{{ end }}
{{- end }}
{{- toYaml $files }}
{{- end }}

{{- /* The drain deadline in whole seconds. config.drain-deadline overrides drainSeconds. */ -}}
{{- define "sluice.drainSeconds" -}}
{{- with get (.Values.config | default dict) "drain-deadline" }}
{{- if not (regexMatch `^(0|([0-9.]+(ms|s|m|h))+)$` (toString .)) }}
{{- fail (printf "config.drain-deadline: the chart cannot derive the grace period from %q: set drainSeconds instead" (toString .)) }}
{{- end }}
{{- toDate "2006-01-02Z07" "1970-01-01Z" | mustDateModify . | unixEpoch }}
{{- else }}
{{- int .Values.drainSeconds }}
{{- end }}
{{- end }}

{{- /* "true" if config.turn is off. YAML reads a bare off as false. */ -}}
{{- define "sluice.isTurnOff" -}}
{{- if and (hasKey (.Values.config | default dict) "turn") (has (toString .Values.config.turn | lower) (list "" "off" "false" "no" "none" "disabled")) }}true{{ end }}
{{- end }}

{{- /* The keys of config that the chart overrides, each with what to do instead, as YAML. */ -}}
{{- define "sluice.managedKeys" -}}
admin: the admin port is always 9090
advertise: use media.addresses, media.externalIP or media.expose
bootstrap-expect: use bootstrapExpect
cluster: use cluster.port and cluster.domain
cluster-ca: use cluster.caSecret
data: use persistence
http: use service.port
join: use cluster.port and cluster.domain
media: use media.port
node: each node is named after its pod
shutdown-delay: use shutdownDelaySeconds
{{- if not (include "sluice.isTurnOff" .) }}
turn: TURN shares media.port, and only "off" is accepted here
{{- end }}
{{- if (.Values.autoscaling).enabled }}
cluster-voters: autoscaling.enabled is set
{{- end }}
{{- if .Values.nodeURL }}
node-url: nodeURL is set
{{- end }}
{{- if .Values.tlsSecret }}
tls-cert: tlsSecret is set
tls-key: tlsSecret is set
{{- end }}
{{- if (.Values.turnTLS).enabled }}
turn-tls: turnTLS.enabled is set
{{- end }}
{{- range $setting, $_ := include "sluice.streamPorts" . | fromYaml }}
{{ $setting }}: {{ $setting }}.enabled is set
{{- end }}
{{- if (.Values.recordings).dedicatedVolume }}
record-dir: recordings.dedicatedVolume is set
{{- end }}
{{- end }}

{{- /* The configuration file, without the keys that config.yaml adds. */ -}}
{{- define "sluice.config" -}}
{{- $own := deepCopy (.Values.config | default dict) }}
{{- range $key, $_ := include "sluice.managedKeys" . | fromYaml }}{{ $_ := unset $own $key }}{{ end }}
{{- $_ := unset $own "turn" }}
{{- $_ := unset $own "drain-deadline" }}
{{- $config := dict "url" (include "sluice.url" .) "log-format" "json" }}
{{- if .Values.open }}{{ $_ := set $config "open" true }}{{ end }}
{{- range $setting, $key := include "sluice.secretFiles" . | fromYaml }}
{{- $_ := set $config $setting (printf "/etc/sluice/secrets/%s" $key) }}
{{- end }}
{{- with .Values.trustedProxies }}{{ $_ := set $config "trusted-proxies" . }}{{ end }}
{{- /* The node's default reserve of 2 GiB would leave no room on a small volume. The size of a foreign volume is unknown. */}}
{{- if and (not (hasKey $own "record-min-free")) (regexMatch "^(/data(/|$)|[^/]|$)" (get $own "record-dir" | default "")) }}
{{- $claims := include "sluice.claims" . | fromYaml }}
{{- $bytes := include "sluice.bytes" ($claims.recordings | default $claims.data).size }}
{{- $_ := set $config "record-min-free" (printf "%dMiB" (min 2048 (div $bytes 4194304))) }}
{{- end }}
{{- merge $own $config | toYaml }}
{{- end }}

{{- /*
The environment. It holds the settings that differ between pods, and those with which an older pod could not start:
a pod that restarts during an upgrade reads the new file, but keeps its old image and volumes.
*/ -}}
{{- define "sluice.env" -}}
{{- $nodes := printf "%s-nodes.%s.svc.%s:%d" (include "sluice.name" .) .Release.Namespace .Values.cluster.domain (int .Values.cluster.port) }}
{{- $media := printf "[$(POD_IP)]:%d" (int .Values.media.port) -}}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
- {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
- {name: K8S_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
- {name: SLUICE_CONFIG, value: "/etc/sluice/config/{{ ternary "sluice" "$(K8S_NODE)" (empty .Values.media.addresses) }}.yaml"}
{{- /* The node's defaults for analytics could fill a small volume, which also holds the registry. */}}
{{- $own := .Values.config | default dict }}
{{- $mebibytes := div (include "sluice.bytes" (include "sluice.claims" . | fromYaml).data.size) 1048576 }}
{{- if not (hasKey $own "analytics-keep-size") }}
- {name: SLUICE_ANALYTICS_KEEP_SIZE, value: {{ max 1 (min 1024 (div $mebibytes 8)) }}MiB}
{{- end }}
{{- if not (hasKey $own "kafka-outbox-size") }}
- {name: SLUICE_KAFKA_OUTBOX_SIZE, value: {{ max 1 (min 256 (div $mebibytes 16)) }}MiB}
{{- end }}
{{- if not (hasKey $own "analytics-store-backlog") }}
- {name: SLUICE_ANALYTICS_STORE_BACKLOG, value: {{ max 1 (min 256 (div $mebibytes 16)) }}MiB}
{{- end }}
{{- /* A running pod would reload the deadline from the file, but cannot change its grace period. */}}
- {name: SLUICE_DRAIN_DEADLINE, value: {{ include "sluice.drainSeconds" . }}s}
- {name: SLUICE_SHUTDOWN_DELAY, value: {{ min (ternary .Values.shutdownDelaySeconds 5 (hasKey .Values "shutdownDelaySeconds")) (include "sluice.drainSeconds" .) }}s}
- {name: SLUICE_DATA, value: /data}
- {name: SLUICE_NODE, value: $(POD_NAME)}
- {name: SLUICE_CLUSTER, value: "$(POD_NAME).{{ $nodes }}"}
- {name: SLUICE_JOIN, value: "{{ $nodes }}"}
{{- if (.Values.autoscaling).enabled }}
- {name: SLUICE_CLUSTER_VOTERS, value: "{{ range $i := until (int .Values.replicas) }}{{ if $i }},{{ end }}{{ include "sluice.name" $ }}-{{ $i }}{{ end }}"}
{{- end }}
- {name: SLUICE_CLUSTER_CA, value: /etc/sluice/ca/ca.pem}
- {name: SLUICE_HTTP, value: ":{{ include "sluice.httpPort" . }}"}
{{- /* With hostNetwork, expose the admin port only if a ServiceMonitor needs it. */}}
- {name: SLUICE_ADMIN, value: "{{ if and (eq .Values.media.expose "hostNetwork") (not .Values.serviceMonitor.enabled) }}127.0.0.1{{ end }}:9090"}
- {name: SLUICE_MEDIA, value: "{{ $media }}"}
- {name: SLUICE_TURN, value: "{{ if include "sluice.isTurnOff" . }}off{{ else }}{{ $media }}{{ end }}"}
{{- if .Values.media.externalIP }}
- {name: SLUICE_ADVERTISE, value: "kubernetes:$(K8S_NODE)"}
{{- else if not .Values.media.addresses }}
- {name: SLUICE_ADVERTISE, value: {{ ternary "$(POD_IP)" "$(HOST_IP)" (eq .Values.media.expose "podIP") }}}
{{- end }}
{{- with .Values.nodeURL }}
- {name: SLUICE_NODE_URL, value: {{ quote . }}}
{{- end }}
{{- if .Values.tlsSecret }}
- {name: SLUICE_TLS_CERT, value: /etc/sluice/tls/tls.crt}
- {name: SLUICE_TLS_KEY, value: /etc/sluice/tls/tls.key}
{{- end }}
{{- with include "sluice.turnTLSPort" . }}
- {name: SLUICE_TURN_TLS, value: ":{{ . }}"}
{{- end }}
{{- range $setting, $p := include "sluice.streamPorts" . | fromYaml }}
- {name: SLUICE_{{ upper $setting }}, value: ":{{ $p.port }}"}
{{- end }}
{{- if (.Values.recordings).dedicatedVolume }}
- {name: SLUICE_RECORD_DIR, value: /recordings/sluice}
{{- if not (hasKey $own "dvr-dir") }}
- {name: SLUICE_DVR_DIR, value: /recordings/dvr}
{{- end }}
{{- end }}
{{- end }}
