# Builds the image of any program in the workspace; BIN selects it:
#   docker build -f docker/Dockerfile --build-arg BIN=ingest -t localhost/marea/ingest .
# One cargo call builds all programs, so the images share all layers except the last. docker/README.md explains the
# arguments PROGRAMS, JOBS and LTO. BIN=kafka-bridge also needs PROGRAMS=kafka-bridge.
# An image contains the program, glibc and certificates, but no shell and no package manager.
# checkov:skip=CKV_DOCKER_2:the image has no program that could call /livez; Kubernetes and Compose check it from outside

ARG RUST=1.100
ARG DEBIAN=bookworm
ARG UV=0.14.1

# A static program, so that it runs in the images of users.
FROM ghcr.io/astral-sh/uv:${UV} AS uv

FROM rust:${RUST}-${DEBIAN} AS toolchain
WORKDIR /src
# Optimizes for size and speed. Uses glibc, because musl's allocator is slow with many threads.
ENV CARGO_PROFILE_RELEASE_CODEGEN_UNITS=1 \
    CARGO_PROFILE_RELEASE_STRIP=symbols \
    CARGO_INCREMENTAL=0 \
    CARGO_TERM_COLOR=never
ARG LTO=off
ENV CARGO_PROFILE_RELEASE_LTO=${LTO}

# The workspace with empty source files. It changes only when a dependency changes, so the next stage stays cached.
FROM toolchain AS plan
COPY . .
RUN docker/skeleton /plan

FROM toolchain AS dependencies
COPY --from=plan /plan .
ARG PROGRAMS
ARG JOBS
RUN docker/build \
 && cargo clean --release --workspace --quiet

FROM dependencies AS build
COPY . .
ARG PROGRAMS
ARG JOBS
ARG REVISION
RUN SOURCE_COMMIT="${REVISION:-}" docker/build && docker/collect target/release /out "${PROGRAMS:-}"
COPY --from=uv /uv /out/tools/runner/uv

# Locust with 100,000 ballots: --target locust.
FROM build AS ballots
RUN mkdir /ballots && /out/bin/marea contest generate bands --count 100000 --seed 1 >/ballots/bands.ndjson

FROM locustio/locust:2.49.0 AS locust
COPY loadtest/locust /load/loadtest/locust
COPY services/ingest/proto /load/services/ingest/proto
RUN pip install --no-cache-dir --requirement /load/loadtest/locust/requirements.txt
COPY --from=ballots /ballots /ballots
ENTRYPOINT ["locust", "--locustfile", "/load/loadtest/locust/locustfile.py", "--ballots", "/ballots/bands.ndjson"]

# The files that all images share.
FROM scratch AS base
COPY --from=build /out/base/ /
# Sets the owner here, because not every builder keeps that of the source. A new volume gets the same owner.
COPY --from=build --chown=65532:65532 /out/data/ /data/

FROM base
ARG BIN
ARG VERSION=0.0.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="marea ${BIN}" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.licenses="Apache-2.0"
# Has the same name in every image, because ENTRYPOINT cannot use BIN.
COPY --from=build /out/bin/${BIN} /bin/program
COPY --from=build /out/tools/${BIN}/ /bin/
# A number, so that Kubernetes can verify that the user is not root.
USER 65532:65532
WORKDIR /data
ENTRYPOINT ["/bin/program"]
