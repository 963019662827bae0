# Three nodes and a load balancer on one machine:
#
#   docker compose -f deploy/compose.yaml up --build
#
# Publish at http://localhost:8080/publish/demo and play at http://localhost:8080/play/demo; any node may serve them.
# It listens on loopback only. Settings go in a .env file next to this one; docs/compose.md explains how to expose it,
# and how to add RTMP, SRT and RTSP.
name: sluice

x-node: &node
  # Only the service ca builds the image, because concurrent builds of one tag can collide.
  image: sluice
  pull_policy: never
  restart: unless-stopped
  depends_on:
    ca:
      condition: service_completed_successfully
  env_file:
    - {path: .env, required: false}
  healthcheck:
    test: [CMD, /usr/local/bin/sluice, health, --ready]
    interval: 5s
    timeout: 5s
    start_period: 60s
  # SLUICE_DRAIN_DEADLINE plus 30 s.
  stop_grace_period: ${STOP_GRACE_PERIOD:-90s}
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Not read_only: compose copies this file into the container.
  configs:
    - source: tokens
      # Compose has no "or": this path is empty, and authentication off, only if both variables are.
      target: &token-file "${SLUICE_LISTEN:+/tokens}${SLUICE_TOKENS:+/tokens}"

# These override .env.
x-settings: &settings
  SLUICE_HTTP: ":8080"
  SLUICE_ADMIN: ":9090"
  SLUICE_URL: ${SLUICE_URL:-http://localhost:8080}
  SLUICE_ADVERTISE: ${SLUICE_ADVERTISE:-127.0.0.1}
  SLUICE_JOIN: node1:7443,node2:7443,node3:7443
  SLUICE_BOOTSTRAP_EXPECT: "3"
  SLUICE_CLUSTER_CA: /ca/ca.pem
  SLUICE_DRAIN_DEADLINE: ${SLUICE_DRAIN_DEADLINE:-60s}
  # The balancer takes two seconds to notice that a node is stopping.
  SLUICE_SHUTDOWN_DELAY: ${SLUICE_SHUTDOWN_DELAY:-3s}
  # Docker networks, and so the balancer, use these private ranges.
  SLUICE_TRUSTED_PROXIES: ${SLUICE_TRUSTED_PROXIES:-10.0.0.0/8,172.16.0.0/12,192.168.0.0/16}
  SLUICE_OPEN: ${SLUICE_OPEN:-true}
  SLUICE_AUTH_TOKEN_FILE: *token-file
  # Variables of this file, which are not settings of a node.
  SLUICE_LISTEN: ""
  SLUICE_TOKENS: ""

services:
  # Creates the cluster's certificate authority on the first start.
  ca:
    image: sluice
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    command: [cluster, init, --if-missing, --out, /ca/ca.pem]
    volumes: ["ca:/ca"]
    network_mode: none
    # With SLUICE_LISTEN, this file reports missing values. Compose 2 cannot do that inline:
    # it evaluates a nested :? whether or not the outer variable is set.
    env_file:
      - {path: "compose${SLUICE_LISTEN:+.public}.env", required: false}

  # Media bypasses the balancer, so each node has its own port, which TURN shares.
  node1:
    <<: *node
    hostname: node1
    environment:
      <<: *settings
      SLUICE_NODE: node1
      SLUICE_CLUSTER: node1:7443
      SLUICE_MEDIA: ":8189"
      SLUICE_TURN: ":8189"
    ports: ["${SLUICE_LISTEN:-127.0.0.1}:8189:8189/udp", "${SLUICE_LISTEN:-127.0.0.1}:8189:8189/tcp"]
    volumes: ["node1:/data", "ca:/ca:ro"]
  node2:
    <<: *node
    hostname: node2
    environment:
      <<: *settings
      SLUICE_NODE: node2
      SLUICE_CLUSTER: node2:7443
      SLUICE_MEDIA: ":8190"
      SLUICE_TURN: ":8190"
    ports: ["${SLUICE_LISTEN:-127.0.0.1}:8190:8190/udp", "${SLUICE_LISTEN:-127.0.0.1}:8190:8190/tcp"]
    volumes: ["node2:/data", "ca:/ca:ro"]
  node3:
    <<: *node
    hostname: node3
    environment:
      <<: *settings
      SLUICE_NODE: node3
      SLUICE_CLUSTER: node3:7443
      SLUICE_MEDIA: ":8191"
      SLUICE_TURN: ":8191"
    ports: ["${SLUICE_LISTEN:-127.0.0.1}:8191:8191/udp", "${SLUICE_LISTEN:-127.0.0.1}:8191:8191/tcp"]
    volumes: ["node3:/data", "ca:/ca:ro"]

  balancer:
    image: haproxy:3.2-alpine
    restart: unless-stopped
    depends_on: [node1, node2, node3]
    ports: ["${SLUICE_LISTEN:-127.0.0.1}:8080:8080"]
    environment: { IN_DOCKER: "1" }
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8080/readyz"]
      interval: 5s
      timeout: 5s
      start_period: 60s

configs:
  tokens:
    content: |
      # token room-pattern grant,grant
      ${SLUICE_TOKENS:-}

volumes:
  ca:
  node1:
  node2:
  node3:
