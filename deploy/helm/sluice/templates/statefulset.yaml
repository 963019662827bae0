{{- $name := include "sluice.name" . }}
{{- $nodes := printf "%s-nodes.%s.svc.%s" $name .Release.Namespace .Values.cluster.domain }}
{{- $hostNetwork := eq .Values.media.expose "hostNetwork" }}
{{- if and .Release.IsInstall (le (mul 2 .Values.bootstrapExpect) (int .Values.replicas)) }}
{{- fail "bootstrapExpect must be more than half of replicas, or two clusters could form" }}
{{- end }}
{{- if and .Release.IsInstall (gt (int .Values.bootstrapExpect) (int .Values.replicas)) }}
{{- fail "bootstrapExpect is more than replicas: no cluster would ever form" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "sluice.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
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
        checksum/config: {{ include "sluice.config" . | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      # The drain deadline, plus time to close the remaining sessions.
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 30 }}
      automountServiceAccountToken: false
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
      containers:
        - name: sluice
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            - name: K8S_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: SLUICE_CONFIG
              value: /etc/sluice/config/{{ ternary "$(K8S_NODE)" "sluice" (gt (len .Values.media.addresses) 0) }}.yaml
            {{- if not (or .Values.open (hasKey .Values.config "member-proof")) }}
            # Not in the shared file: an older pod that restarts during an upgrade would refuse the key.
            - name: SLUICE_MEMBER_PROOF
              value: token
            {{- end }}
            - name: SLUICE_DATA
              value: /data
            - name: SLUICE_NODE
              value: $(POD_NAME)
            - name: SLUICE_CLUSTER
              value: $(POD_NAME).{{ $nodes }}:{{ .Values.cluster.port }}
            - name: SLUICE_JOIN
              value: {{ $nodes }}:{{ .Values.cluster.port }}
            - name: SLUICE_BOOTSTRAP_EXPECT
              value: {{ .Values.bootstrapExpect | quote }}
            - name: SLUICE_CLUSTER_CA
              value: /etc/sluice/ca/ca.pem
            - name: SLUICE_HTTP
              value: ":8080"
            - name: SLUICE_ADMIN
              # With hostNetwork, expose the admin port only if a ServiceMonitor needs it.
              value: {{ ternary "127.0.0.1:9090" ":9090" (and $hostNetwork (not .Values.serviceMonitor.enabled)) | quote }}
            - name: SLUICE_MEDIA
              value: "[$(POD_IP)]:{{ .Values.media.port }}"
            - name: SLUICE_TURN # shares the media port
              value: "[$(POD_IP)]:{{ .Values.media.port }}"
            {{- if not .Values.media.addresses }}
            - name: SLUICE_ADVERTISE
              value: {{ ternary "$(POD_IP)" "$(HOST_IP)" (eq .Values.media.expose "podIP") }}
            {{- end }}
            {{- with .Values.nodeURL }}
            - name: SLUICE_NODE_URL
              value: {{ . | quote }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8080}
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
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/sluice/config, readOnly: true}
            - {name: ca, mountPath: /etc/sluice/ca, readOnly: true}
            {{- if not .Values.open }}
            - {name: secrets, mountPath: /etc/sluice/secrets, readOnly: true}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        - name: ca
          secret:
            secretName: {{ include "sluice.caSecret" . }}
            defaultMode: 0440
        {{- if not .Values.open }}
        - name: secrets
          secret:
            secretName: {{ include "sluice.secret" . }}
            defaultMode: 0440
        {{- end }}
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
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
