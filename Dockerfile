# The image contains only the static program. Every builder must be able to build it, even without BuildKit. So this
# file has no "# syntax=" line (which would pull an image), no RUN --mount, no here-documents and no COPY --link.
FROM golang:1.26.8 AS build
WORKDIR /src
# Download the modules first. They rarely change, so this layer usually stays in the cache.
COPY go.mod go.sum ./
COPY client/go.mod client/
RUN go mod download
COPY . .
# "kvorum version" prints REVISION. Without REVISION it prints the commit of the clone, which is read from the few
# files of .git that are in the build context. Uncommitted changes cannot be detected here. The build needs
# -buildvcs=false because the rest of .git is missing.
ARG REVISION
RUN commit="$REVISION"; \
    if [ -z "$commit" ] && [ -f .git/HEAD ]; then \
        commit=$(cat .git/HEAD); ref=${commit#ref: }; \
        if [ "$ref" != "$commit" ]; then \
            commit=$(cat ".git/$ref" 2>/dev/null || sed -n "s|^\([0-9a-f]*\) $ref\$|\1|p" .git/packed-refs 2>/dev/null); \
        fi; \
    fi; \
    CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-s -w -X main.builtFrom=$commit" -o /out/kvorum ./cmd/kvorum \
    && mkdir /out/data /out/secret /out/haproxy

FROM scratch
ARG VERSION=devel
ARG REVISION
LABEL org.opencontainers.image.title="kvorum" \
      org.opencontainers.image.description="A sharded, replicated, linearizable key-value store with an HTTP API" \
      org.opencontainers.image.source="https://github.com/kvorum/kvorum" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION"
COPY --from=build /out/kvorum /kvorum
# A new named volume takes its owner from the directory on which it is mounted. Without these directories, the volumes
# would belong to root. 99 is the user of HAProxy's images; the router shares a directory with HAProxy.
COPY --from=build --chown=65532:65532 /out/data /data
COPY --from=build --chown=65532:65532 /out/secret /secret
COPY --from=build --chown=99:99 /out/haproxy /var/lib/haproxy
USER 65532:65532
EXPOSE 8080 7080
ENTRYPOINT ["/kvorum"]
CMD ["--help"]
