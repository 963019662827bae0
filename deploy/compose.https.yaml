# One public node with HTTPS and a certificate from Let's Encrypt. Create a .env file next to this one:
#
#   SLUICE_ACME_DOMAINS=media.example.org
#   SLUICE_TOKENS=SECRET * all        # SECRET: the output of openssl rand -hex 24
#
# Then open ports 80 (TCP) and 443 (TCP and UDP), and run:
#
#   docker compose -f deploy/compose.https.yaml up --build --wait
#
# docs/compose.md has the details, and adds RTMP, SRT and RTSP.
name: sluice-https

services:
  sluice:
    image: sluice
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    restart: unless-stopped
    env_file:
      - {path: .env, required: false}
    # These override .env.
    environment:
      SLUICE_ACME_DOMAINS: ${SLUICE_ACME_DOMAINS:?put the public host name in .env, such as SLUICE_ACME_DOMAINS=media.example.org}
      # The container's own address is private. The node resolves the name when it starts.
      SLUICE_ADVERTISE: ${SLUICE_ADVERTISE:-${SLUICE_ACME_DOMAINS:-}}
      SLUICE_HTTP: ":443"
      SLUICE_MEDIA: ":443"
      SLUICE_TURN: ":443"
      SLUICE_TURN_TLS: ":443"
      SLUICE_HTTP_REDIRECT: ":80"
      # Not published: only containers on this network reach it.
      SLUICE_ADMIN: ":9090"
      SLUICE_AUTH_TOKEN_FILE: /tokens
      # A variable of this file, which is not a setting of the node.
      SLUICE_TOKENS: ""
    # ICE candidates carry the node's own port, so it is published unchanged.
    ports: ["80:80/tcp", "443:443/tcp", "443:443/udp"]
    # Holds the certificate and the ACME account, besides rooms and recordings.
    volumes: ["data:/data"]
    # Not read_only: compose copies this file into the container.
    configs:
      - {source: tokens, target: /tokens}
    healthcheck:
      test: [CMD, /usr/local/bin/sluice, health, --ready]
      interval: 5s
      timeout: 5s
      start_period: 60s
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # Lets the image's unprivileged user listen on 80 and 443, inside the container only.
    sysctls:
      net.ipv4.ip_unprivileged_port_start: 0

configs:
  tokens:
    content: |
      # token room-pattern grant,grant
      ${SLUICE_TOKENS:?put a token in .env, such as SLUICE_TOKENS=SECRET * all}

volumes:
  data:
