# Three nodes with TLS, authentication and their own etcd. They share one machine, so this is for trials.
# docs/operating/containers.md#run-a-cluster has the commands.
x-container: &container
  image: holdfast:0.4.0
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
x-node: &node
  <<: *container
  depends_on:
    setup: {condition: service_completed_successfully}
  environment:
    # A configuration that the file of 0.3.0 has written lacks these settings.
    HOLDFAST_DEFAULTS: |
      backup.dir=/var/lib/holdfast/backups
      audit_file_bytes=32MiB
      audit_keep_bytes=2GiB
      audit_keep_for=365d
    # The health check and `docker compose exec` use these.
    HOLDFAST_CA: /run/holdfast/cluster/admin/ca.pem
    HOLDFAST_TOKEN_FILE: /run/holdfast/cluster/admin/token
  stop_grace_period: 30s
  restart: unless-stopped
  ulimits:
    nofile: 131072
services:
  # Writes the configuration and the credentials, only once. If all volumes are new, it also leaves a marker for the
  # service `found`. The marker is in a node's volume, so neither a copy of the credentials nor the loss of the nodes'
  # data founds a second cluster. Without it, empty nodes wait for a restore.
  setup:
    <<: *container
    entrypoint: [sh, -ec]
    command:
      - |
        cd /run/holdfast
        if [ -d cluster ]; then exit 0; fi
        rm -rf new
        holdfast cluster init new --nodes node0,node1,node2 --no-resolve --alias localhost --alias 127.0.0.1
        sed -i 's|^data_dir = .*|data_dir = "/var/lib/holdfast/node"|' new/node?/holdfast.toml
        sed -i 's|^audit_log = .*|audit_log = "/var/lib/holdfast/audit.jsonl"|' new/node?/holdfast.toml
        sed -i 's|^dir = .*|dir = "/var/lib/holdfast/backups"|' new/node?/holdfast.toml
        if find /var/lib/holdfast /volumes/* -mindepth 1 -maxdepth 1 ! -name new-cluster 2>&1 | grep .; then
          echo "These folders belong to an earlier cluster, so no new one is founded."
        else
          touch /var/lib/holdfast/new-cluster
        fi
        mv new cluster
    healthcheck: {disable: true}
    volumes:
      - setup:/run/holdfast
      - node0:/var/lib/holdfast
      - {type: volume, source: node1, target: /volumes/node1, read_only: true, volume: {nocopy: true}}
      - {type: volume, source: node2, target: /volumes/node2, read_only: true, volume: {nocopy: true}}
  # Applications need only the first port of a node, for gRPC and HTTP. The second one is for Prometheus.
  node0:
    <<: *node
    command: [--config=/run/holdfast/cluster/node0/holdfast.toml]
    ports: ["127.0.0.1:7420:7420", "127.0.0.1:7422:7422"]
    volumes: ["setup:/run/holdfast", "node0:/var/lib/holdfast"]
  node1:
    <<: *node
    command: [--config=/run/holdfast/cluster/node1/holdfast.toml]
    ports: ["127.0.0.1:7520:7420", "127.0.0.1:7522:7422"]
    volumes: ["setup:/run/holdfast", "node1:/var/lib/holdfast"]
  node2:
    <<: *node
    command: [--config=/run/holdfast/cluster/node2/holdfast.toml]
    ports: ["127.0.0.1:7620:7420", "127.0.0.1:7622:7422"]
    volumes: ["setup:/run/holdfast", "node2:/var/lib/holdfast"]
  # Founds the cluster if it finds the marker, which it deletes first.
  found:
    <<: *container
    depends_on: [node0, node1, node2]
    entrypoint: [sh, -ec]
    command:
      - |
        if [ ! -e /var/lib/holdfast/new-cluster ]; then exit 0; fi
        rm /var/lib/holdfast/new-cluster
        sync /var/lib/holdfast
        exec holdfast cluster found --profile /run/holdfast/cluster/admin
    healthcheck: {disable: true}
    volumes: ["setup:/run/holdfast", "node0:/var/lib/holdfast"]
volumes: {setup: {}, node0: {}, node1: {}, node2: {}}
