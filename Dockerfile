# Builds Holdfast's image from this source, for the processor of your machine:
#
#   docker build --tag holdfast:0.4.0 .
#
# It has the same files as the image of a release, but is built without profile-guided optimization. If Debian offers no
# suitable etcd, the build says so and leaves it out. If the compiler runs out of memory, add
# `--build-arg HOLDFAST_JOBS=2`. The first stage is also the dev container.

FROM docker.io/library/debian:12 AS toolchain
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY scripts/install_toolchain.sh /usr/local/sbin/
RUN install_toolchain.sh

FROM toolchain AS build
WORKDIR /holdfast
# With only these files, an edit of the source does not install the packages again.
COPY scripts/environment.sh scripts/install_deps.sh scripts/packages.txt scripts/
RUN scripts/install_deps.sh --server --stores --release --artifacts lld
COPY . .
RUN scripts/install_deps.sh --updates
ARG HOLDFAST_JOBS
RUN ./dev build release holdfast holdfast-bench holdfast-dynamodb holdfast-orders holdfast-launcher
RUN scripts/make_release.py build/release build/image --only rootfs \
  && mkdir /image && tar --extract --file build/image/rootfs.tar --directory /image

# These settings are those of scripts/release/image.py.
FROM scratch
COPY --from=build /image /
ENV PATH=/usr/bin:/bin
ENV HOME=/var/lib/holdfast
ENV HOLDFAST_BACKUP_DIR=/var/lib/holdfast/backups
RUN chown 7420:7420 /var/lib/holdfast /var/log/holdfast /run/holdfast && chmod 1777 /tmp
USER 7420:7420
VOLUME /var/lib/holdfast
EXPOSE 7420 7421 7422
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s CMD ["holdfast", "status", "--timeout", "2s"]
ENTRYPOINT ["holdfast", "server"]
CMD ["--config", "/etc/holdfast/holdfast.toml"]
