# docker build -f packaging/Dockerfile -t jettradb .
FROM rust:1.95-slim-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends build-essential cmake
WORKDIR /src
COPY . .
RUN cargo build --profile dist --locked --features jettra-shell/migrate

FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates curl && rm -rf /var/lib/apt/lists/* \
    && useradd --system --uid 10001 --home-dir /data --no-create-home jettra \
    && install -d -m 0700 -o jettra -g jettra /data
COPY --from=build /src/target/dist/jettra-server /src/target/dist/jettra-shell /usr/bin/
USER jettra
WORKDIR /data
VOLUME /data
EXPOSE 8080
ENV JETTRA_DATA_DIR=/data/jettra
# It knows the port and the certificate by their variables, not by flags or a file.
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s \
    CMD curl -fsSk "http${JETTRA_TLS_CERT:+s}://localhost:${JETTRA_PORT:-8080}/livez" \
        ${JETTRA_TLS_CERT:+--cert "$JETTRA_TLS_CERT" --key "${JETTRA_TLS_KEY:-${JETTRA_TLS_CERT%/*}/key.pem}"}
ENTRYPOINT ["jettra-server"]
