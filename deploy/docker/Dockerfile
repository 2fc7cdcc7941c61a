# From the root of the repository: docker build -f deploy/docker/Dockerfile -t holdfast .
FROM debian:bookworm-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends \
      cmake dpkg-dev file g++ libabsl-dev libbenchmark-dev libboost1.81-dev libcli11-dev libcurl4-openssl-dev libfmt-dev \
      libgrpc++-dev libjemalloc-dev liblua5.4-dev libpq-dev libprotobuf-dev librocksdb-dev libsimdjson-dev libspdlog-dev libssl-dev \
      libtomlplusplus-dev libyaml-cpp-dev ninja-build nlohmann-json3-dev nodejs npm pkg-config prometheus-cpp-dev \
      protobuf-compiler protobuf-compiler-grpc zlib1g-dev
WORKDIR /src
COPY CMakeLists.txt CMakePresets.json README.md ./
COPY bench bench
COPY cmake cmake
COPY console console
COPY deploy deploy
COPY docs docs
COPY guards guards
COPY proto proto
COPY src src
RUN cmake --preset release \
    && cmake --build --preset release --target holdfast holdfast-bench \
    && cpack --config build/release/CPackConfig.cmake -D "CPACK_COMPONENTS_ALL=server;proto;debian" -B /package

FROM debian:bookworm-slim
COPY --from=build /package/holdfast_*.deb /tmp/
RUN apt-get update \
    && apt-get install -y --no-install-recommends /tmp/holdfast_*.deb \
    && rm -rf /tmp/holdfast_*.deb /var/lib/apt/lists/* \
    && install -d -o holdfast -g holdfast -m 0700 /var/lib/holdfast
USER holdfast
VOLUME /var/lib/holdfast
EXPOSE 7420 7421 7422
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s CMD ["holdfast", "status", "--timeout", "2s"]
ENTRYPOINT ["holdfast", "server"]
CMD ["--config", "/etc/holdfast/holdfast.toml"]
