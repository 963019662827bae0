# The default image contains only the binary and the public CA certificates. From the repository root:
#
#   docker build -f deploy/Dockerfile --build-arg VERSION=0.6.0 -t sluice:0.6.0 .
#   docker build -f deploy/Dockerfile --build-arg VERSION=0.6.0 --target ffmpeg -t sluice:0.6.0-ffmpeg .
#
# To build the default image without a network, run `go mod vendor` and `make hlsjs` first.
# `make dist` builds an image with the same settings without a container engine (scripts/distbuild/image.go).
FROM --platform=$BUILDPLATFORM node:26-slim AS hlsjs
COPY web /web
WORKDIR /out
RUN test -e /web/third_party/hls.min.js || \
    npm pack --ignore-scripts "hls.js@$(node -p 'require("/web/package.json").dependencies["hls.js"]')"

FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY . .
COPY --from=hlsjs /out /hlsjs
# This checks hls.js against the lock file, and puts it where the build embeds it.
RUN HLSJS_TARBALL=$(find /hlsjs -name '*.tgz') go run ./scripts/hlsjs
ARG TARGETOS TARGETARCH VERSION
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -buildvcs=false -ldflags="-s -X github.com/sluicemedia/sluice/internal/base/version.Release=$VERSION" -o /out/sluice .
# A new volume inherits the owner of its directory in the image.
RUN mkdir /out/data

FROM scratch AS minimal
ARG VERSION REVISION
LABEL org.opencontainers.image.title="Sluice" \
      org.opencontainers.image.description="WebRTC media gateway: WHIP in, WHEP out" \
      org.opencontainers.image.source="https://github.com/sluicemedia/sluice" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION"
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/LICENSE /usr/share/sluice/
COPY --from=build /out/sluice /usr/local/bin/sluice
COPY --from=build --chown=65532:65532 /out/data /data
COPY --from=build --chown=65532:65532 /out/data /ca
USER 65532:65532
WORKDIR /data
ENV PATH=/usr/local/bin:/usr/bin
# On a non-loopback address the node requires authentication (SLUICE_AUTH_TOKEN_FILE, ...) or SLUICE_OPEN=true.
ENV SLUICE_DATA=/data SLUICE_HTTP=:8080
VOLUME /data
# WHIP, WHEP, control API and pages; cluster (SLUICE_CLUSTER); metrics and health; media; TURN.
# Port 9090 has no authentication, so it listens on the container's loopback until you set SLUICE_ADMIN=:9090.
# ICE candidates carry the media address: set SLUICE_ADVERTISE, with the published port if that has another number.
EXPOSE 8080/tcp 7443/tcp 9090/tcp 8189/udp 8189/tcp 3478/udp 3478/tcp
# The check finds the node through the environment, so set addresses with variables and not with flags.
HEALTHCHECK --interval=10s --timeout=10s --start-period=30s CMD ["/usr/local/bin/sluice", "health"]
# The node drains on SIGTERM, so allow it time (docker stop --time, stop_grace_period).
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/local/bin/sluice"]

FROM debian:13-slim AS debian-ffmpeg
RUN apt-get update && apt-get install -y --no-install-recommends ffmpeg && rm -rf /var/lib/apt/lists/*

# The same image with Debian and its ffmpeg, for transcoding, AAC in HLS, audio from RTMP and SRT, mixes and thumbnails.
FROM minimal AS ffmpeg
COPY --from=debian-ffmpeg / /
# With --gpus, NVIDIA's container toolkit adds the encoder's libraries only for the capability "video".
ENV NVIDIA_DRIVER_CAPABILITIES=compute,video,utility

# The last stage is the default target.
FROM minimal
