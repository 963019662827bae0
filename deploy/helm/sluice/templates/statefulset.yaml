{{- $name := include "sluice.name" . }}
{{- $hostNetwork := eq .Values.media.expose "hostNetwork" }}
{{- $turnTLSPort := include "sluice.turnTLSPort" . }}
{{- /* Clients connect to a pod's TURN port directly only if the pod has a name of its own. */}}
{{- $turnTLSHostPort := and $turnTLSPort .Values.nodeURL (eq .Values.media.expose "hostPort") }}
{{- $claims := include "sluice.claims" . | fromYaml }}
{{- include "sluice.check" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
  {{- if (.Values.autoscaling).enabled }}
  annotations:
    sluice/listed-voters: {{ quote .Values.replicas }}
  {{- end }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ include "sluice.size" . }}
  # Start all pods at once, because bootstrapping needs bootstrapExpect of them. Updates are still sequential.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels: {{- include "sluice.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "sluice.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ list (include "sluice.config" .) .Values.media.addresses | toJson | sha256sum }}
        {{- /* These autoscalers judge a machine by the requests of its pods, which say nothing about a running broadcast. */}}
        {{- $keep := dict "cluster-autoscaler.kubernetes.io/safe-to-evict" "false" "karpenter.sh/do-not-disrupt" "true" }}
        {{- mergeOverwrite $keep (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      # The drain deadline, which includes the shutdown delay, plus time to close the remaining sessions.
      terminationGracePeriodSeconds: {{ add (include "sluice.drainSeconds" .) 30 }}
      {{- with include "sluice.serviceAccount" . }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      automountServiceAccountToken: {{ not (empty .Values.media.externalIP) }}
      # Kubernetes would set SLUICE_PORT and others for a Service named sluice.
      enableServiceLinks: false
      {{- if $hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
        {{- if and $turnTLSPort (lt (int $turnTLSPort) 1024) }}
        sysctls:
          - {name: net.ipv4.ip_unprivileged_port_start, value: {{ quote $turnTLSPort }}}
        {{- end }}
      containers:
        - name: sluice
          image: {{ include "sluice.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve]
          env:
            {{- $extraEnv := .Values.extraEnv | default list }}
            {{- $replaced := dict }}
            {{- range $extraEnv }}{{ $_ := set $replaced .name true }}{{ end }}
            {{- range include "sluice.env" . | fromYamlArray }}
            {{- if not (hasKey $replaced .name) }}{{ list . | toYaml | nindent 12 }}{{ end }}
            {{- end }}
            {{- with $extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: http
              containerPort: {{ include "sluice.httpPort" . }}
              {{- if and $turnTLSHostPort (not (include "sluice.hasTurnTLSListener" .)) }}
              hostPort: {{ $turnTLSPort }}
              {{- end }}
            - {name: admin, containerPort: 9090}
            - {name: cluster, containerPort: {{ .Values.cluster.port }}}
            - name: media
              containerPort: {{ .Values.media.port }}
              protocol: UDP
              {{- if eq .Values.media.expose "hostPort" }}
              hostPort: {{ .Values.media.port }}
              {{- end }}
            - name: media-tcp
              containerPort: {{ .Values.media.port }}
              {{- if eq .Values.media.expose "hostPort" }}
              hostPort: {{ .Values.media.port }}
              {{- end }}
            {{- if include "sluice.hasTurnTLSListener" . }}
            - name: turn-tls
              containerPort: {{ $turnTLSPort }}
              {{- if $turnTLSHostPort }}
              hostPort: {{ $turnTLSPort }}
              {{- end }}
            {{- end }}
            {{- range $setting, $p := include "sluice.streamPorts" . | fromYaml }}
            - {name: {{ $setting }}, containerPort: {{ $p.port }}, protocol: {{ $p.protocol }}}
            {{- end }}
          # A node that loses the others keeps serving its sessions, so liveness and readiness ignore the registry. The
          # startup probe waits a day for the registry, because a restart would not bring the other nodes back.
          {{- $host := ternary "host: 127.0.0.1, " "" $hostNetwork }}
          startupProbe:
            httpGet: {{ printf "{%spath: /startupz, port: admin}" $host }}
            periodSeconds: 1
            failureThreshold: 86400
          livenessProbe:
            httpGet: {{ printf "{%spath: /healthz, port: admin}" $host }}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {{ printf "{%spath: /readyz, port: admin}" $host }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- range $volume, $_ := $claims }}
            - {name: {{ $volume }}, mountPath: /{{ $volume }}}
            {{- end }}
            - {name: config, mountPath: /etc/sluice/config, readOnly: true}
            - {name: ca, mountPath: /etc/sluice/ca, readOnly: true}
            {{- if include "sluice.usesSecret" . }}
            - {name: secrets, mountPath: /etc/sluice/secrets, readOnly: true}
            {{- end }}
            {{- if .Values.tlsSecret }}
            - {name: tls, mountPath: /etc/sluice/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        - name: ca
          secret:
            secretName: {{ include "sluice.caSecret" . }}
            defaultMode: 0440
        {{- if include "sluice.usesSecret" . }}
        - name: secrets
          secret:
            secretName: {{ include "sluice.secret" . }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.tlsSecret }}
        - name: tls
          secret:
            secretName: {{ . | quote }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "sluice.selector" . | nindent 20 }}
        {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    {{- range $volume, $claim := $claims }}
    - metadata:
        name: {{ $volume }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $claim.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ $claim.size | quote }}
    {{- end }}
