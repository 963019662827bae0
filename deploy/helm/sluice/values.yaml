# The defaults work, but review url, media.expose and secrets.existing.
# docs/cluster.md in the repository explains them.

# Number of nodes. Three tolerate the loss of one, five the loss of two.
replicas: 3

# Number of nodes that must discover each other to form the cluster: more than half of replicas. It applies only to
# the first start; do not change it when you add nodes later.
bootstrapExpect: 3

image:
  repository: sluice
  # Empty: the appVersion of the chart.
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
drainSeconds: 300

media:
  # How media reaches a pod. It bypasses the Service and the ingress.
  #   hostPort     through a port of the Kubernetes node, which limits each node to one pod
  #   hostNetwork  the same without address translation, which is the fastest
  #   podIP        through the pod's address, if that is reachable from outside
  expose: hostPort
  port: 8189
  # Public address of each Kubernetes node, if it differs from the node's own address (as in most clouds):
  #   worker-1: 203.0.113.7
  # A pod on a node that is not listed does not start.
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
  # grants, and keeps it. As with caSecret, set this if the chart is rendered without access to Kubernetes.
  existing: ""
  # Maps a setting (docs/configuration.md) to a key of that Secret. Further examples:
  #   auth-key-file: jwt.pem
  #   ice-servers-file: ice
  files:
    auth-token-file: tokens

# Disables authentication: any client may publish, play and administer. For evaluation only.
open: false

# Any other setting of docs/configuration.md, by its key:
#   trusted-proxies: [10.0.0.0/8]
#   log-level: debug
# Unless open is true, the chart's default for member-proof is token.
config: {}

# Each node stores its identity, the room registry and undelivered webhooks.
persistence:
  size: 1Gi
  # Empty: the default class.
  storageClass: ""

service:
  type: ClusterIP
  port: 80
  annotations: {}

ingress:
  enabled: false
  className: ""
  # The controller must not buffer responses or close idle streams: see docs/reverse-proxy.md. For ingress-nginx:
  #   nginx.ingress.kubernetes.io/proxy-buffering: "off"
  #   nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
  annotations: {}
  host: ""
  # Secret with the certificate for host. Browsers allow camera access only on HTTPS pages.
  tlsSecret: ""

# There is no CPU limit: admission control already follows CPU load, so a limit would only reduce capacity.
resources:
  requests:
    cpu: "1"
    memory: 512Mi
  limits:
    memory: 2Gi

networkPolicy:
  # Restricts the cluster port to the nodes, and the metrics to metricsFrom. HTTP and media stay open.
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

podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Empty: pods prefer Kubernetes nodes that run no other Sluice pod.
affinity: {}
