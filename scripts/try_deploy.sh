#!/usr/bin/env bash
# usage: scripts/try_deploy.sh [compose] [unit]        (both)
#
# Runs the files that `./dev release` has put into build/dist: `compose` the image with both compose
# files, `unit` the Debian packages and their units under a systemd. Not part of CI: it takes a
# container engine and several minutes. As root, with podman, podman-compose, runc,
# containernetworking-plugins and golang-github-containernetworking-plugin-dnsname; where no registry
# can be reached, debootstrap makes the base image.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

base=debian:bookworm-slim
scratch=$(mktemp -d)
composed=""  # the compose file that is up
credentials=()  # the options of podman with which a client gets a CA and a token
compose=(podman-compose -p holdfast-trial)
trap clean_up EXIT

clean_up() {
  local code=$?
  if [[ -n ${composed} ]]; then
    ((code == 0)) || "${compose[@]}" -f "${composed}" logs 2>&1 | tail -n 50 >&2
    down >/dev/null 2>&1 || true
  fi
  if podman container exists holdfast-unit; then
    ((code == 0)) || podman exec holdfast-unit journalctl -u holdfast --no-pager -n 50 >&2
    podman rm -f holdfast-unit >/dev/null
  fi
  rm -rf "${scratch}"
}

say() {
  printf '\n== %s\n' "$*"
}

# eventually COMMAND...: tries for a minute.
eventually() {
  local end=$((SECONDS + 60))
  until "$@" >"${scratch}/last" 2>&1; do
    if ((SECONDS > end)); then
      echo "try_deploy: after a minute still not: $*" >&2
      cat "${scratch}/last" >&2
      return 1
    fi
    sleep 1
  done
}

make_base() {
  if podman image exists "${base}" || podman pull "docker.io/library/${base}"; then
    return
  fi
  say "base image"
  debootstrap --variant=minbase bookworm "${scratch}/base"
  tar -C "${scratch}/base" -c . | podman import - "docker.io/library/${base}"
}

# holdfast WORDS...: the program of the image, as a client on this machine.
holdfast() {
  podman run --rm --network host --ulimit "nofile=$(ulimit -Hn)" --ulimit nproc=4096 --no-healthcheck \
    --env HOLDFAST_ENDPOINTS "${credentials[@]}" --entrypoint holdfast "${image}" "$@"
}

is_held() {
  "$@" describe deployed | grep TAKEN
}

# up FILE: brings a compose file up, within the limits that the caller has: a container cannot raise
# them.
up() {
  composed=${scratch}/$(basename "$1")
  sed -E "s/^( *)nofile: .*/\\1nofile: $(ulimit -Hn)\n\\1nproc: 4096/" "$1" >"${composed}"
  "${compose[@]}" -f "${composed}" up --no-build -d
}

down() {
  "${compose[@]}" -f "${composed}" down --volumes
  podman network rm holdfast-trial_default
  composed=""
}

compose() {
  say "image"
  image=$(podman pull --quiet "docker-archive:$(echo build/dist/holdfast-*.oci.tar)")

  say "one server"
  export HOLDFAST_ENDPOINTS=127.0.0.1:7420
  up deploy/docker/compose.yaml
  eventually holdfast acquire deployed --ttl 10m
  "${compose[@]}" -f "${composed}" restart
  eventually is_held holdfast
  down

  say "a cluster, whose leader is stopped"
  export HOLDFAST_ENDPOINTS=127.0.0.1:7420,127.0.0.1:7520,127.0.0.1:7620
  up deploy/docker/cluster.yaml
  credentials=(--volume holdfast-trial_setup:/run/holdfast:ro --env HOLDFAST_CA=/run/holdfast/cluster/admin/ca.pem
    --env HOLDFAST_TOKEN_FILE=/run/holdfast/cluster/admin/token)
  eventually holdfast acquire deployed --ttl 10m
  local node
  for node in node0 node1 node2; do
    if "${compose[@]}" -f "${composed}" exec -T "${node}" holdfast status -o json | grep '"role":"leader"'; then
      "${compose[@]}" -f "${composed}" stop "${node}"
      break
    fi
  done
  eventually holdfast acquire another --ttl 10m
  is_held holdfast
  down
}

in_unit() {
  podman exec holdfast-unit "$@"
}

unit() {
  make_base
  say "the Debian packages under systemd"
  cp build/dist/*.deb "${scratch}"
  cat >"${scratch}/Dockerfile" <<'EOF'
FROM debian:bookworm-slim
COPY *.deb /tmp/
RUN apt-get update && apt-get install -y --no-install-recommends systemd systemd-sysv /tmp/*.deb
STOPSIGNAL SIGRTMIN+3
CMD ["/sbin/init"]
EOF
  podman build --network host -q -t holdfast-unit "${scratch}"
  podman run -d --name holdfast-unit --systemd=always --privileged --ulimit "nofile=$(ulimit -Hn)" \
    --ulimit nproc=4096 holdfast-unit
  eventually in_unit systemctl is-active multi-user.target
  in_unit systemctl show holdfast -p ActiveState | grep inactive
  in_unit systemctl enable --now holdfast
  eventually in_unit holdfast acquire deployed --ttl 10m
  in_unit systemctl restart holdfast
  eventually is_held in_unit holdfast
  in_unit systemctl kill --signal SIGKILL holdfast
  eventually is_held in_unit holdfast
  in_unit systemctl reload holdfast
  is_held in_unit holdfast
  in_unit systemctl enable --now holdfast-agent holdfast-orders holdfast-dynamodb
  eventually in_unit holdfast lock local --endpoints unix:/run/holdfast-agent.sock -- true
  eventually in_unit holdfast-orders list
  in_unit systemctl reload holdfast-orders
  in_unit holdfast-orders backup /var/lib/holdfast-orders/backup
  eventually in_unit env AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=secret \
    holdfast-orders setup --store dynamodb --region eu-west-1 --endpoint http://127.0.0.1:8000
  local name
  for name in holdfast-agent holdfast-orders holdfast-dynamodb holdfast; do
    in_unit systemd-analyze security "${name}" --no-pager | tail -n 1
    in_unit systemctl stop "${name}"
    in_unit systemctl show "${name}" -p Result | grep success
  done
}

if [[ $# -eq 0 ]]; then
  set -- compose unit
fi
for part in "$@"; do
  if [[ ${part} != compose && ${part} != unit ]]; then
    echo "try_deploy: compose or unit, not ${part}" >&2
    exit 64
  fi
done
for part in "$@"; do
  "${part}"
done
say "everything works"
