{{- /* Fails for values that cannot work, before Helm changes anything. */ -}}
{{- define "sluice.check" -}}
{{- if .Release.IsInstall }}{{ include "sluice.checkBootstrap" . }}{{ end }}
{{- if and .Values.ingress.enabled (hasPrefix "*" .Values.ingress.host) (not .Values.url) }}
{{- fail "ingress.host is a wildcard: set url to the name that clients use" }}
{{- end }}
{{- if and .Values.media.externalIP (or .Values.media.addresses (eq .Values.media.expose "podIP")) }}
{{- fail "media.externalIP excludes media.addresses and media.expose=podIP" }}
{{- end }}
{{- if (.Values.autoscaling).enabled }}{{ include "sluice.checkAutoscaling" . }}{{ end }}
{{- include "sluice.checkTurnTLS" . }}
{{- include "sluice.checkStreamPorts" . }}
{{- with include "sluice.installed" . | fromYaml }}
{{- include "sluice.checkScaleDown" (list $ .) }}
{{- include "sluice.checkClaims" (list $ .) }}
{{- end }}
{{- end }}

{{- define "sluice.checkBootstrap" -}}
{{- $expect := include "sluice.bootstrapExpect" . | int }}
{{- $replicas := int .Values.replicas }}
{{- if gt $expect $replicas }}
{{- fail "bootstrapExpect is more than replicas: no cluster would ever form" }}
{{- else if gt (mul 2 $expect) $replicas }}
{{- else if .Values.bootstrapExpect }}
{{- fail "bootstrapExpect must be more than half of replicas, or two clusters could form" }}
{{- else }}
{{- fail (printf "%d new nodes could form two clusters: install with replicas=%d, then upgrade to %d" $replicas $expect $replicas) }}
{{- end }}
{{- end }}

{{- define "sluice.checkAutoscaling" -}}
{{- $values := .Values.autoscaling }}
{{- if lt (int .Values.replicas) 3 }}
{{- fail "autoscaling needs replicas of at least 3: those pods are the voters" }}
{{- else if lt ($values.maxReplicas | default 10 | int) (int .Values.replicas) }}
{{- fail "autoscaling.maxReplicas is less than replicas" }}
{{- else if not (or $values.targetCPU $values.metrics ((.Values.resources).requests).cpu) }}
{{- fail "autoscaling has no target: set autoscaling.targetCPU or resources.requests.cpu" }}
{{- end }}
{{- end }}

{{- define "sluice.checkTurnTLS" -}}
{{- with include "sluice.turnTLSPort" . | int }}
{{- if not (or $.Values.tlsSecret (get ($.Values.config | default dict) "acme-domains") (get ($.Values.config | default dict) "tls-cert") (hasKey (include "sluice.secretFiles" $ | fromYaml) "tls-cert")) }}
{{- fail "turnTLS.enabled needs a certificate: set tlsSecret" }}
{{- end }}
{{- if and (lt . 1024) (eq $.Values.media.expose "hostNetwork") }}
{{- fail "turnTLS.port: with media.expose=hostNetwork, the pods cannot listen on a port below 1024" }}
{{- end }}
{{- if or (has . (list 9090 (int $.Values.cluster.port) (int $.Values.media.port))) (and (eq . 8080) (include "sluice.hasTurnTLSListener" $)) }}
{{- fail (printf "turnTLS.port: the pods already use port %d" .) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "sluice.checkStreamPorts" -}}
{{- $used := list 9090 (int .Values.cluster.port) (int .Values.media.port) (int .Values.service.port) (include "sluice.httpPort" . | int) (include "sluice.turnTLSPort" . | int) }}
{{- range $setting, $p := include "sluice.streamPorts" . | fromYaml }}
{{- if has (int $p.port) $used }}
{{- fail (printf "%s.port: the pods or the Service already use port %d" $setting (int $p.port)) }}
{{- end }}
{{- $used = append $used (int $p.port) }}
{{- end }}
{{- end }}

{{- /* The check assumes that every removed pod that may vote does. */ -}}
{{- define "sluice.checkScaleDown" -}}
{{- $values := (first .).Values }}
{{- $from := include "sluice.possibleVoters" (last .) | int }}
{{- $to := int $values.replicas }}
{{- $lowest := sub $from (div (include "sluice.voters" $from) 2) }}
{{- $isAutoscaled := ($values.autoscaling).enabled }}
{{- $wasAutoscaled := hasKey (((last .).metadata).annotations | default dict) "sluice/listed-voters" }}
{{- if and $wasAutoscaled (not $isAutoscaled) (lt $to $from) (ne (int $values.forceScaleDownTo) $to) }}
{{- fail (printf `turning autoscaling off restarts a voter while the scale-down stops others, and the cluster could lose its quorum.
Turn it off with replicas=%d first.` $from) }}
{{- end }}
{{- if and (lt $to $lowest) (ne (int $values.forceScaleDownTo) $to) }}
{{- $step := printf "Go to replicas=%d first, and run sluice cluster remove for each stopped node." $lowest }}
{{- if $isAutoscaled }}{{ $step = printf "Go to replicas=%d first, and wait until sluice cluster status shows voters only among those pods." $lowest }}{{ end }}
{{- if eq $lowest $from }}{{ $step = "A cluster of this size has only one voter." }}{{ end }}
{{- fail (printf `going from %d to %d replicas could stop a majority of the voters, and the cluster would lose its quorum.
%s
If sluice cluster status shows that most voters remain, add --set forceScaleDownTo=%d.
See "Scale down" in docs/kubernetes.md` $from $to $step $to) }}
{{- end }}
{{- end }}

{{- /* Kubernetes would refuse the StatefulSet too, but only after Helm has changed the configuration of the running pods. */ -}}
{{- define "sluice.checkClaims" -}}
{{- $root := first . }}
{{- $installed := dict }}
{{- range (last .).spec.volumeClaimTemplates }}
{{- $_ := set $installed .metadata.name (list (include "sluice.bytes" .spec.resources.requests.storage) (.spec.storageClassName | default "")) }}
{{- end }}
{{- $wanted := dict }}
{{- range $volume, $claim := include "sluice.claims" $root | fromYaml }}
{{- $_ := set $wanted $volume (list (include "sluice.bytes" $claim.size) ($claim.storageClass | default "")) }}
{{- end }}
{{- if ne (toJson $installed) (toJson $wanted) }}
{{- fail (printf `persistence or recordings has changed, but the volumes of a StatefulSet are immutable.
Resize the existing claims if needed, delete the StatefulSet without its pods, and upgrade again:
  kubectl -n %s delete statefulset %s --cascade=orphan
See "Resize a volume" in docs/kubernetes.md` $root.Release.Namespace (include "sluice.name" $root)) }}
{{- end }}
{{- end }}
