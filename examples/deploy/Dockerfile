# Build from the root of the repository: docker build -f examples/deploy/Dockerfile -t coppice .
FROM docker.io/library/golang:1.27-bookworm AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -ldflags='-s -w' -o bin/coppice ./cmd/coppice

# Debian, so that scripts have bash. The command itself is static.
FROM docker.io/library/debian:bookworm-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates tini \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 10001 --user-group --no-create-home --home-dir /var/lib/coppice --shell /usr/sbin/nologin coppice
# The folder in which steps write. A new volume that is mounted here gets its owner.
RUN install -d -o coppice -g coppice /var/lib/coppice
COPY --from=build /src/bin/coppice /usr/local/bin/coppice
# Without a database URL, fail instead of starting a private server.
ENV COPPICE_CACHE_DIR=/dev/null
# Numeric, so that Kubernetes can enforce runAsNonRoot.
USER 10001:10001
# Without this line, Docker takes any "docker kill", even with SIGHUP, as a reason not to restart the container.
STOPSIGNAL SIGTERM
# tini reaps orphans. Without its -g, signals reach only coppice, which stops the programs itself.
ENTRYPOINT ["tini", "--", "coppice"]
CMD ["--help"]
