# An image that contains only the binary and the public CA certificates.
#
#   docker build -f deploy/Dockerfile -t sluice .      # from the repository root
#
# To build without a network, run `go mod vendor` first.
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
WORKDIR /src
COPY . .
ARG TARGETOS TARGETARCH
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -buildvcs=false -ldflags=-s -o /out/sluice .
# A new volume inherits the owner of its directory in the image.
RUN mkdir /out/data

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/sluice /usr/local/bin/sluice
COPY --from=build --chown=65532:65532 /out/data /data
COPY --from=build --chown=65532:65532 /out/data /ca
USER 65532:65532
WORKDIR /data
# On a non-loopback address the node requires authentication (SLUICE_AUTH_TOKEN_FILE, ...) or SLUICE_OPEN=true.
ENV SLUICE_DATA=/data SLUICE_HTTP=:8080
VOLUME /data
# WHIP, WHEP, control API and pages; cluster (SLUICE_CLUSTER); metrics and health (SLUICE_ADMIN); media; TURN.
# ICE candidates carry the node's own media port: publish it under the same number, and set SLUICE_ADVERTISE.
EXPOSE 8080/tcp 7443/tcp 9090/tcp 8189/udp 8189/tcp 3478/udp 3478/tcp
# The node drains on SIGTERM, so allow it time (docker stop --time, stop_grace_period).
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/local/bin/sluice"]
