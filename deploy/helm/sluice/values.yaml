# Set image.repository, image.tag and url, and review media.expose and secrets.existing.
# docs/kubernetes.md in the repository explains them.

# Number of nodes. Three tolerate the loss of one, five the loss of two.
replicas: 3

# Adds and removes pods with the load. replicas, at least 3, is then the minimum, and only those pods vote.
# See "Autoscaling" in docs/kubernetes.md.
autoscaling:
  enabled: false
  # At most 100.
  maxReplicas: 10
  # Average CPU use of a pod, such as 2 or 1500m: about half of a machine. Empty: 70 % of resources.requests.cpu.
  targetCPU: ""
  # In the form of a HorizontalPodAutoscaler's metrics. They replace targetCPU.
  metrics: []
  # false: pods are only added.
  scaleIn: true

# An upgrade that could stop a majority of the voters is refused, unless this equals the new value of replicas.
# See "Scale down" in docs/kubernetes.md.
forceScaleDownTo: 0

# Number of nodes that must discover each other at the first start: 1, 3 or 5, and more than half of replicas.
# 0: 1 for up to two replicas, 3 for up to five, and otherwise 5.
bootstrapExpect: 0

image:
  # Where you pushed the image, such as registry.example.org/sluice. There is no public image.
  repository: sluice
  # Empty: the appVersion of the chart. Quote a tag such as "1.10", which YAML would read as a fraction.
  # Transcoding needs an image that was built with --target ffmpeg: see docs/transcoding.md#capacity.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Public base URL, such as https://media.example.org. Session URLs start with it. Empty: the URL of the ingress, or
# else of the Service, which is reachable only inside the Kubernetes cluster.
url: ""

# Public URL of each node, if it has one, containing $(POD_NAME): https://$(POD_NAME).media.example.org.
# Publishers and viewers are redirected there. Empty: nodes proxy requests to each other.
nodeURL: ""

# Drain deadline in seconds: how long a stopping node may take to move its rooms. Kubernetes waits 30 s longer.
# With config.drain-encoders set to wait, this is also how long it keeps relaying OBS and ffmpeg.
drainSeconds: 300

# How long a stopping node keeps serving at least, while Kubernetes takes it out of the Service. This is part of the
# drain deadline, and is reduced to it.
shutdownDelaySeconds: 5

# Addresses or networks of the ingress controller or load balancer, such as [10.244.0.0/16]. Without them, all clients
# behind it share the limits of one address.
trustedProxies: []

# Secret of type kubernetes.io/tls. If set, the pods serve HTTPS instead of HTTP.
tlsSecret: ""

# TURN over TLS, for clients behind strict firewalls. It needs tlsSecret.
turnTLS:
  enabled: false
  # If this equals service.port, HTTPS and TURN share the port.
  port: 5349

# Publishing by RTMP and SRT (docs/encoders.md), and playing by RTSP (docs/rtsp.md). Each gets a port in the Service;
# an Ingress does not carry them. AAC audio needs an image with ffmpeg.
rtmp:
  enabled: false
  # With tlsSecret, this port also accepts RTMPS.
  port: 1935
srt:
  enabled: false
  port: 8890
rtsp:
  enabled: false
  port: 8554

media:
  # How media reaches a pod. It bypasses the Service and the ingress.
  #   hostPort     through a port of the Kubernetes node, which limits each node to one pod
  #   hostNetwork  the same without address translation, which is the fastest
  #   podIP        through the pod's address, if that is reachable from outside
  expose: hostPort
  port: 8189
  # Each pod advertises the ExternalIP of its Kubernetes node, as most clouds need. This also works on machines that are
  # added later. The chart then creates a service account, and a ClusterRole that may get nodes.
  externalIP: false
  # Instead, the public address of each Kubernetes node, if Kubernetes does not know it:
  #   worker-1: 203.0.113.7
  # A pod on a node that is not listed does not start. Any change restarts the pods, one at a time.
  addresses: {}

cluster:
  # Port for traffic between nodes, which uses mutual TLS 1.3.
  port: 7443
  # DNS domain of the Kubernetes cluster, used in the names of the nodes.
  domain: cluster.local
  # Secret that holds the cluster's CA under ca.pem, as `sluice cluster init` creates it. Empty: the chart
  # generates one on installation and keeps it. Tools that render the chart without access to Kubernetes
  # (helm template, Argo CD) would generate a new one each time, so set this when you use them.
  caSecret: ""

secrets:
  # Secret with keys and tokens. Empty: the chart generates one on installation, with a single token that has all
  # grants, and keeps it, also after helm uninstall. As with caSecret, set this if the chart is rendered without
  # access to Kubernetes.
  existing: ""
  # Maps a setting (docs/reference/configuration.md) to a key of that Secret. Further examples:
  #   auth-key-file: jwt.pem
  #   webhook-secret-file: webhook
  files:
    auth-token-file: tokens

# Disables authentication: any client may publish, play and administer. For evaluation only.
# The auth-* entries of secrets.files are then ignored.
open: false

# Further settings of docs/reference/configuration.md, by their keys:
#   record-keep: 720h
#   log-level: debug
# The chart sets the node's name, addresses and data directory. It ignores such keys here, with a warning.
config: {}

# Each node stores its identity, the room registry, undelivered webhooks and, by default, its recordings. Recordings
# leave a quarter of their volume free, at most 2 GiB, unless config.record-min-free is set. Analytics take up to an
# eighth of this volume, at most 1 GiB, unless config.analytics-keep-size is set. The queues for Kafka and Parquet take up
# to a sixteenth each, at most 256 MiB, unless config.kafka-outbox-size or config.analytics-store-backlog is set.
# To change these values or recordings after the installation, see "Resize a volume" in docs/kubernetes.md.
persistence:
  size: 1Gi
  # Empty: the default class.
  storageClass: ""

# A second volume for each node, for its recordings.
recordings:
  dedicatedVolume: false
  size: 50Gi
  storageClass: ""

# Environment variables, in the form of a container's env and envFrom. An entry of extraEnv replaces the chart's
# variable of the same name, and may refer to $(POD_NAME), $(POD_IP), $(HOST_IP) and $(K8S_NODE).
extraEnv: []
envFrom: []

# In the form of a pod's volumes and a container's volumeMounts.
extraVolumes: []
extraVolumeMounts: []

# Sluice uses the Kubernetes API only for media.externalIP. Otherwise a service account is only needed for a cloud role or
# an admission policy.
serviceAccount:
  create: false
  # Empty: the name of the StatefulSet if create or media.externalIP is true, otherwise the namespace's default account.
  name: ""
  annotations: {}

service:
  type: ClusterIP
  port: 80
  # For NodePort and LoadBalancer. Local preserves the clients' addresses. Empty: the Kubernetes default, Cluster.
  externalTrafficPolicy: ""
  annotations: {}

ingress:
  enabled: false
  className: ""
  # The controller must not buffer responses or close idle streams: see docs/reverse-proxy.md.
  annotations: {}
  # With a wildcard such as "*.example.org", also set url.
  host: ""
  # Secret with the certificate for host. Browsers allow camera access only on HTTPS pages.
  tlsSecret: ""

# There is no CPU limit: admission control already follows CPU load, so a limit would only reduce capacity.
# With autoscaling, request about autoscaling.targetCPU, so that other pods do not take the same cores.
resources:
  requests:
    cpu: "1"
    memory: 512Mi
  limits:
    memory: 2Gi

networkPolicy:
  # Restricts the cluster port to the nodes, and the metrics to metricsFrom. The ports for clients stay open.
  # It has no effect with media.expose: hostNetwork.
  enabled: true
  metricsFrom:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          app.kubernetes.io/name: prometheus

serviceMonitor:
  # For the Prometheus operator.
  enabled: false
  interval: 15s
  labels: {}

prometheusRule:
  # The alert rules of files/alerts.yaml, for the Prometheus operator.
  enabled: false
  labels: {}

dashboard:
  # A ConfigMap with files/dashboard.json, for the dashboard sidecar of Grafana.
  enabled: false
  # Empty: grafana_dashboard: "1".
  labels: {}

# These replace the chart's annotations of the same names, which keep machines with a pod from being removed:
#   cluster-autoscaler.kubernetes.io/safe-to-evict: "false"
#   karpenter.sh/do-not-disrupt: "true"
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Empty: pods prefer Kubernetes nodes that run no other Sluice pod.
affinity: {}
