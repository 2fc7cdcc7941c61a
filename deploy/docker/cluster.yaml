# Load the image of the release first (docs/operating/containers.md), and then run:
#   docker compose -f deploy/docker/cluster.yaml up --build
# Three nodes over three etcd members on one machine: to try it out, not to survive its loss. Clients:
# HOLDFAST_ENDPOINTS=127.0.0.1:7420,127.0.0.1:7520,127.0.0.1:7620
# The flags of etcd are explained in docs/operating/cluster.md#configure-etcd.
x-etcd: &etcd
  build:
    context: .
    dockerfile: Dockerfile.etcd
  image: holdfast-etcd:3.4
  restart: on-failure
  ulimits:
    nofile: 131072
x-node: &node
  image: holdfast:0.2.0
  depends_on: [etcd0, etcd1, etcd2]
  # A new cluster gets every feature of the image. An existing one keeps its level.
  environment:
    HOLDFAST_INITIAL_FEATURE_LEVEL: latest
  # stop_timeout of the server (5s), after the hand-over.
  stop_grace_period: 30s
  restart: on-failure
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 131072
services:
  etcd0:
    <<: *etcd
    command: [--name=etcd0, --data-dir=/var/lib/etcd/data, "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://etcd0:2379", "--listen-peer-urls=http://0.0.0.0:2380", "--initial-advertise-peer-urls=http://etcd0:2380", "--initial-cluster=etcd0=http://etcd0:2380,etcd1=http://etcd1:2380,etcd2=http://etcd2:2380", --snapshot-count=10000, --heartbeat-interval=50, --election-timeout=500, --auto-compaction-mode=periodic, --auto-compaction-retention=5m, --experimental-compaction-batch-limit=50, --quota-backend-bytes=8589934592]
    volumes: ["etcd0:/var/lib/etcd"]
  etcd1:
    <<: *etcd
    command: [--name=etcd1, --data-dir=/var/lib/etcd/data, "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://etcd1:2379", "--listen-peer-urls=http://0.0.0.0:2380", "--initial-advertise-peer-urls=http://etcd1:2380", "--initial-cluster=etcd0=http://etcd0:2380,etcd1=http://etcd1:2380,etcd2=http://etcd2:2380", --snapshot-count=10000, --heartbeat-interval=50, --election-timeout=500, --auto-compaction-mode=periodic, --auto-compaction-retention=5m, --experimental-compaction-batch-limit=50, --quota-backend-bytes=8589934592]
    volumes: ["etcd1:/var/lib/etcd"]
  etcd2:
    <<: *etcd
    command: [--name=etcd2, --data-dir=/var/lib/etcd/data, "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://etcd2:2379", "--listen-peer-urls=http://0.0.0.0:2380", "--initial-advertise-peer-urls=http://etcd2:2380", "--initial-cluster=etcd0=http://etcd0:2380,etcd1=http://etcd1:2380,etcd2=http://etcd2:2380", --snapshot-count=10000, --heartbeat-interval=50, --election-timeout=500, --auto-compaction-mode=periodic, --auto-compaction-retention=5m, --experimental-compaction-batch-limit=50, --quota-backend-bytes=8589934592]
    volumes: ["etcd2:/var/lib/etcd"]
  node0:
    <<: *node
    command: [--config=/etc/holdfast/holdfast.toml, "--listen=0.0.0.0:7420", "--http=0.0.0.0:7422", "--etcd=etcd0:2379,etcd1:2379,etcd2:2379", --node=node0, --zone=zone0, "--node-listen=0.0.0.0:7430", "--set=node.address=node0:7430", "--set=node.client_address=node0:7420", "--set=etcd.quota_bytes=8GiB", --insecure]
    ports: ["127.0.0.1:7420:7420", "127.0.0.1:7422:7422"]
    volumes: ["node0:/var/lib/holdfast"]
  node1:
    <<: *node
    command: [--config=/etc/holdfast/holdfast.toml, "--listen=0.0.0.0:7420", "--http=0.0.0.0:7422", "--etcd=etcd0:2379,etcd1:2379,etcd2:2379", --node=node1, --zone=zone1, "--node-listen=0.0.0.0:7430", "--set=node.address=node1:7430", "--set=node.client_address=node1:7420", "--set=etcd.quota_bytes=8GiB", --insecure]
    ports: ["127.0.0.1:7520:7420", "127.0.0.1:7522:7422"]
    volumes: ["node1:/var/lib/holdfast"]
  node2:
    <<: *node
    command: [--config=/etc/holdfast/holdfast.toml, "--listen=0.0.0.0:7420", "--http=0.0.0.0:7422", "--etcd=etcd0:2379,etcd1:2379,etcd2:2379", --node=node2, --zone=zone2, "--node-listen=0.0.0.0:7430", "--set=node.address=node2:7430", "--set=node.client_address=node2:7420", "--set=etcd.quota_bytes=8GiB", --insecure]
    ports: ["127.0.0.1:7620:7420", "127.0.0.1:7622:7422"]
    volumes: ["node2:/var/lib/holdfast"]
volumes: {etcd0: {}, etcd1: {}, etcd2: {}, node0: {}, node1: {}, node2: {}}
