# docker build -f packaging/Dockerfile -t jettradb .
FROM rust:1.100-slim-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends build-essential cmake
WORKDIR /src
COPY . .
# An empty RUSTFLAGS replaces the checkout's flags, which enable test features.
RUN RUSTFLAGS= cargo build --profile dist --locked -p jettra-server \
    && RUSTFLAGS= cargo build --profile dist --locked -p jettra-shell --features migrate \
    && install -D -t /out/bin target/dist/jettra-server target/dist/jettra-shell

# packaging/pack-image runs this stage on its own base, which has both packages, with the release archive as /out.
FROM debian:bookworm-slim
RUN dpkg --status ca-certificates curl >/dev/null 2>&1 \
    || { apt-get update && apt-get install -y --no-install-recommends ca-certificates curl && rm -rf /var/lib/apt/lists/*; }
# A new volume gets the mode of /data, so every user id must be able to write there. The node closes its own directory,
# /data/jettra, to other users. With the sticky bit, it would reject /data itself as a data directory.
RUN useradd --system --uid 10001 --home-dir /data --no-create-home jettra \
    && install -d -m 0777 -o jettra -g jettra /data
COPY --from=build /out/ /usr/
# Kubernetes can verify runAsNonRoot only for a number.
USER 10001
WORKDIR /data
VOLUME /data
EXPOSE 8080
ENV JETTRA_DATA_DIR=/data/jettra
# It knows the port and the certificate by their variables, not by flags or a file.
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s \
    CMD curl -fsSk "http${JETTRA_TLS_CERT:+s}://localhost:${JETTRA_PORT:-8080}/livez" \
        ${JETTRA_TLS_CERT:+--cert "$JETTRA_TLS_CERT" --key "${JETTRA_TLS_KEY:-${JETTRA_TLS_CERT%/*}/key.pem}"}
ENTRYPOINT ["jettra-server"]
