// The table of options: what each is called, means, and may be. They are printed in this order, so
// the options of a TOML table (with a dot) come after all plain ones.
#include <cstdint>

#include "service/server/config.h"

namespace holdfast::server {
namespace {

using settings::SettingsTable;

constexpr std::uint64_t kKiB = 1024;
constexpr std::uint64_t kGiB = kKiB * kKiB * kKiB;
constexpr Duration kYear = 365 * Seconds(86'400);

void AddGeneralSettings(SettingsTable& table, Config& config) {
  table.Text("data_dir", config.data_dir,
             "The directory for the journal and its snapshots. It is required, and is created with "
             "mode 0700 if it does not exist.");
  table.Text("listen", config.listen,
             "The HOST:PORT on which the server serves gRPC and HTTP. Port 0 selects a free port.");
  table.Text("resp_listen", config.resp_listen,
             "The HOST:PORT of the RESP (Redis protocol) listener. If it is empty, the "
             "listener is off.");
  table.Boolean(
      "resp_tls", config.resp_tls,
      "Makes the RESP listener accept only TLS connections (rediss://), with tls.cert, "
      "tls.key and tls.client_ca. If it is false, RESP is not encrypted, even if tls.cert "
      "is set.");
  table.Text("http_listen", config.http_listen,
             "A second HOST:PORT that serves only HTTP/1, with the same TLS files and identities. "
             "Here and in resp_listen, the host 0.0.0.0 is only IPv4, and [::] includes IPv6.");
  table.Boolean(
      "insecure", config.insecure,
      "Allows listeners that other machines can reach to run without TLS and without identities.");
  table.Boolean(
      "anonymous_any_address", config.anonymous_any_address,
      "On a server without identities, lets a client release a Redis lock with a bare DEL "
      "or SET XX from an address other than the one that took the lock. With identities, "
      "set any_address for each identity instead.");
  table.Boolean(
      "local_admin", config.local_admin,
      "On a server without identities, makes gRPC clients that connect from 127.0.0.1 or ::1 "
      "administrators, even if other machines can reach the listener. It is meant for a trial in a "
      "container.");
  table.Boolean("reload_identities", config.reload_identities,
                "Applies changed [[identity]] tables within 10 s, and not only at SIGHUP. An "
                "identity whose token file is missing has no token until it appears.");
  table.Text("log_level", config.log_level,
             "The lowest level that is logged: debug, info, warning or error.");
  table.Text("audit_log", config.audit_log,
             "The file that gets one JSON line for each change of ownership. If it is empty, there "
             "is no audit log. SIGHUP reopens the file.");
  table.Boolean("audit_renewals", config.audit_renewals,
                "Also writes successful renewals and keepalives to the audit log. They usually "
                "outnumber all other lines.");
  table.Time("tick", config.tick, Millis(10), Millis(500),
             "The longest interval at which an idle server checks deadlines. A lease can expire "
             "this much later than its TTL.");
  table.Time("failover_grace", config.failover_grace, Duration(), Seconds(60),
             "After a restart, each lease lasts at least this long, or for its TTL if that is "
             "shorter, so that clients can reconnect.");
  table.Time("stop_timeout", config.stop_timeout, Duration(), Seconds(300),
             "How long a graceful shutdown waits for open calls before it cancels them.");
  table.Time("auth_timeout", config.auth_timeout, Millis(100), Seconds(3600),
             "If identities are required, a connection that has neither authenticated nor made a "
             "health check within this time is closed. It also limits the TLS handshake on listen "
             "and resp_listen.");
  table.Time("resp_request_timeout", config.resp_request_timeout, Millis(100), Seconds(3600),
             "A RESP client that takes longer than this to send a command or to read its replies "
             "is disconnected.");
}

void AddCapacitySettings(SettingsTable& table, Config& config) {
  table.Bytes("segment_bytes", config.segment_bytes, 64 * kKiB, kGiB,
              "The size of one journal file.");
  table.Bytes("snapshot_bytes", config.snapshot_bytes, 1024 * kKiB, 1024 * kGiB,
              "The server writes a snapshot at the latest when the log has grown by this much. It "
              "limits disk use and restart time. With a small state, it writes one earlier.");
  table.Bytes("batch_bytes", config.batch_bytes, 64 * kKiB, 1024 * kKiB,
              "The size limit of one append to the journal. Operations that do not fit go into the "
              "next append.");
  table.Count("queue_max", config.queue_max, 64, 10'000'000,
              "The number of operations that can wait for the journal. Further requests are "
              "rejected with OVERLOADED. One of several identities gets a quarter.");
  table.Count("front_threads", config.front_threads, 1, 16,
              "The number of threads that serve HTTP and gRPC. Raise it only if the thread `http "
              "front` is always busy and other cores are idle.");
  table.Count(
      "max_calls", config.max_calls, 1, 10'000'000,
      "The number of calls that can be open at once, including waiting acquires, watches and "
      "streams. A RESP connection counts as one call. The file descriptor limit may allow fewer.");
  table.Count("max_connections", config.max_connections, 1, 10'000'000,
              "The number of gRPC and HTTP connections that can be open at once on listen.");
  table.Count("max_streams", config.max_streams, 1, 1'000'000,
              "The number of requests that can be open at once on one HTTP/2 connection.");
  table.Count("hot_resources", config.hot_resources, 0, 1024,
              "The number of busy resources that `holdfast top` tracks. 0 turns the tracking off.");
}

void AddDiskSettings(SettingsTable& table, Config& config) {
  table.Bytes(
      "audit_file_bytes", config.audit_file_bytes, 0, 1024 * kGiB,
      "The audit log is rotated and compressed at this size, and every day. 0 turns that off.");
  table.Bytes(
      "audit_keep_bytes", config.audit_keep_bytes, 0, kGiB * kKiB * kKiB,
      "The oldest rotated audit files are deleted beyond this total size. 0 means no limit.");
  table.Time("audit_keep_for", config.audit_keep_for, Duration(), 100 * kYear,
             "Rotated audit files are deleted at this age. 0 means no limit.");
  table.Bytes("disk_reserve_bytes", config.disk_reserve_bytes, 0, 1024 * kGiB,
              "The audit log and scheduled backups leave this much free, or half of a small disk, "
              "plus twice the size of the snapshots and of etcd's database.");
  table.Text(
      "first_token", config.first_token,
      "Where the fencing tokens of a new log begin: \"clock\" for the microseconds since 2026, "
      "which exceed those of a lost log, or \"1\". \"auto\" is the clock if backup.dir is set.");
  table.Text("backup.dir", config.backup_dir,
             "The directory for scheduled backups. If it is empty, none are taken. The environment "
             "variable HOLDFAST_BACKUP_DIR replaces the default.");
  table.Time("backup.interval", config.backup_interval, Seconds(1), kYear,
             "The time between scheduled backups.");
  table.Count("backup.keep", config.backup_keep, 1, 10'000,
              "The number of scheduled backups to keep.");
  table.Text("backup.command", config.backup_command,
             "A shell command that copies the scheduled backup \"$1\" elsewhere. It is repeated "
             "until it succeeds.");
}

void AddTlsSettings(SettingsTable& table, Config& config) {
  table.Text("tls.cert", config.tls_cert,
             "The PEM file with the server's certificate chain. If it is empty, TLS is off.");
  table.Text("tls.key", config.tls_key, "The PEM file with the private key of tls.cert.");
  table.Text("tls.client_ca", config.tls_client_ca,
             "The PEM file with the CA of client certificates. If it is set, every client needs a "
             "certificate (mutual TLS). For RESP clients, this applies only with resp_tls.");
  table.Boolean("tls.require_identity", config.tls_require_identity,
                "Refuses a client certificate unless an identity has its name. If it is false, or "
                "if there is no identity at all, such a client is a user of all namespaces.");
  table.Time("tls.warn_before", config.tls_warn_before, Duration(), kYear,
             "An alarm is raised this long before any configured certificate or CA expires.");
}

void AddClusterSettings(SettingsTable& table, Config& config) {
  table.Text("etcd.endpoints", config.etcd_endpoints,
             "The addresses (HOST:PORT,...) of the etcd cluster that stores the log. If it is "
             "empty, the log is stored in data_dir.");
  table.Text("etcd.prefix", config.etcd_prefix,
             "The prefix of all keys that this cluster stores in etcd.");
  table.Bytes("etcd.quota_bytes", config.etcd_quota_bytes, 16 * kKiB * kKiB, 1024 * kGiB,
              "The space quota of the etcd members. With an external etcd, it must equal their "
              "--quota-backend-bytes. Holdfast stops new grants when 90% of it is used.");
  table.Count(
      "etcd.confirm_entry", config.etcd_confirm_entry, 0, std::uint64_t{1} << 53U,
      "Confirms that etcd was not restored from a backup, for a node that cannot check it. "
      "The alarm RESTORE_UNCHECKED gives the value, which is valid only until the log grows.");
  table.Text("etcd.user", config.etcd_user,
             "The user name for etcd. If it is empty, the node does not log in.");
  table.Text("etcd.password_file", config.etcd_password_file,
             "The file with the password of etcd.user.");
  table.Text("etcd.ca", config.etcd_ca,
             "The PEM file with the CA of etcd's certificates. If it is empty, connections to etcd "
             "do not use TLS.");
  table.Text("etcd.cert", config.etcd_cert,
             "The PEM file with the client certificate that this node presents to etcd.");
  table.Text("etcd.key", config.etcd_key, "The PEM file with the private key of etcd.cert.");
  table.Text("node.name", config.node_name,
             "The name of this node, which must be unique in its cluster. It is required with "
             "etcd.endpoints.");
  table.Text("node.zone", config.node_zone,
             "The failure zone of this node. If the cluster spans several zones, the log is "
             "trimmed only after two of them have a snapshot, unless it grows too large.");
  table.Text("node.listen", config.node_listen,
             "The HOST:PORT of the listener for other nodes. It is required with etcd.endpoints.");
  table.Text(
      "node.address", config.node_address,
      "The HOST:PORT at which other nodes reach this node. If it is empty, node.listen is used.");
  table.Text("node.client_address", config.node_client_address,
             "The HOST:PORT at which clients reach this node, written as in their endpoint lists. "
             "If it is empty, the value of `listen` is used.");
  table.Text(
      "node.ca", config.node_ca,
      "The PEM file with the CA of the certificates with which nodes authenticate each other.");
  table.Text("node.cert", config.node_cert,
             "The PEM file with the certificate that this node presents to other nodes. If it is "
             "empty, connections between nodes do not use TLS.");
  table.Text("node.key", config.node_key, "The PEM file with the private key of node.cert.");
  table.Text("node.peers", config.node_peers,
             "The common or alternative certificate names that are accepted as nodes, separated by "
             "commas. If it is empty, any certificate signed by node.ca is accepted, and that CA "
             "must not vouch for the clients of tls.client_ca.");
}

void AddMemberSettings(SettingsTable& table, Config& config) {
  table.Text("cluster.nodes", config.cluster_nodes,
             "The machines ([NAME=]HOST[:PORT],...) of a cluster that runs its own etcd. If it is "
             "set, the server supervises an etcd member and a node, and relative paths in the "
             "configuration file count from its folder. Once the cluster exists, it keeps its own "
             "list.");
  table.Text("cluster.permit_file", config.cluster_permit_file, "Has no effect.");
  table.Boolean("cluster.follow_nodes", config.cluster_follow_nodes,
                "Reloads cluster.nodes, and resizes the cluster when the files of all running "
                "machines agree on a new list. It is meant for Kubernetes.");
  table.Time("cluster.stop_delay", config.cluster_stop_delay, Duration::zero(), Seconds(86'400),
             "How long a machine keeps serving after SIGTERM while the quorum needs it. A second "
             "signal ends the delay.");
  table.Text("cluster.etcd_program", config.cluster_etcd_program,
             "The etcd program. If it is empty, the one that came with Holdfast is used, or else "
             "the one on the PATH.");
  table.Text("cluster.etcd_metrics_listen", config.cluster_etcd_metrics_listen,
             "The IP:PORT on which etcd serves its own /metrics and /health, without TLS or "
             "authentication. If it is empty, that listener is off.");
  table.Time("cluster.election_timeout", config.cluster_election_timeout, Millis(100), Seconds(50),
             "How long etcd waits for its leader before an election. Use the same value on all "
             "machines, and at least ten round trips between them.");
  table.Time("cluster.round_trip", config.cluster_round_trip, Duration::zero(), Seconds(1),
             "The longest round trip between machines at different sites. The node's timeouts "
             "allow for it, and a longer one raises an alarm. It is 0 within one site.");
  table.Time("cluster.defragment_after", config.cluster_defragment_after, Seconds(1), kYear,
             "A member is defragmented when most of its file has been unused for this long, and "
             "that part exceeds 1/32 of etcd.quota_bytes.");
}

void AddRegionAndGossipSettings(SettingsTable& table, Config& config) {
  table.Text("global.etcd", config.global_etcd,
             "The addresses (HOST:PORT,...) of all voters of the global tier, nearest first. If it "
             "is empty, the cluster is not part of a multi-region deployment.");
  table.Boolean("global.follow_voters", config.global_follow_voters,
                "Whether the tier is a global cluster from `holdfast cluster init`. The node then "
                "follows changes of its machines, and the supervisor also runs the one in the "
                "folder `global` beside this file, if there is one.");
  table.Text("global.region", config.global_region,
             "The name of the region of this node's cluster. It is required with global.etcd.");
  table.Text("global.prefix", config.global_prefix,
             "The prefix of all keys that the regions store in the global tier.");
  table.Time("global.validity", config.global_validity, Seconds(2), Seconds(600),
             "How long a region may serve its domains after a renewal. It must be the same in all "
             "regions, and at least four election timeouts of the global tier.");
  table.Text("global.addresses", config.global_addresses,
             "The addresses (HOST:PORT,...) at which other regions reach the node.listen ports of "
             "this region. If it is empty, each node's node.address is used.");
  table.Text("global.client_addresses", config.global_client_addresses,
             "The addresses (HOST:PORT,...) at which clients in other regions reach this region. "
             "If it is empty, each node's node.client_address is used.");
  table.Text("global.user", config.global_user,
             "The user name for the global tier. If it is empty, the node does not log in.");
  table.Text("global.password_file", config.global_password_file,
             "The file with the password of global.user.");
  table.Text("global.ca", config.global_ca,
             "The PEM file with the CA of the global tier's certificates. If it is empty, "
             "connections to the global tier do not use TLS.");
  table.Text(
      "global.cert", config.global_cert,
      "The PEM file with the client certificate that this node presents to the global tier.");
  table.Text("global.key", config.global_key, "The PEM file with the private key of global.cert.");
  table.Text("gossip.listen", config.gossip_listen,
             "The UDP HOST:PORT on which this node gossips with agents and other nodes. If it is "
             "empty, gossip is off.");
  table.Text("gossip.address", config.gossip_address,
             "The HOST:PORT at which other members reach gossip.listen. If it is empty, "
             "gossip.listen is used.");
  table.Text("gossip.join", config.gossip_join,
             "The gossip addresses (HOST:PORT,...) of some nodes to contact first. Include nodes "
             "of every region.");
  table.Text("gossip.key_file", config.gossip_key_file,
             "The file with the shared gossip keys, one per line. The first key signs messages. "
             "The file is reloaded every second.");
}

void AddTimeoutsAndLimits(SettingsTable& table, Config& config) {
  table.Time("keepalive.time", config.keepalive_time, Seconds(1), Seconds(3600),
             "The server pings a connection that has been idle for this long.");
  table.Time("keepalive.timeout", config.keepalive_timeout, Millis(100), Seconds(60),
             "The server closes a connection that does not reply to a ping within this time, and "
             "marks its waiters as detached.");
  table.Count("http.max_connections", config.http_max_connections, 1, 1'000'000,
              "The number of connections that can be open at once on the address of http_listen.");
  table.Count(
      "http.max_watches", config.http_max_watches, 0, 10'000,
      "The number of event streams that can be open at once on the address of http_listen.");
  table.Bytes("http.header_bytes", config.http_header_bytes, kKiB, 1024 * kKiB,
              "The size limit of a request line together with its headers.");
  table.Bytes("http.body_bytes", config.http_body_bytes, kKiB, 4 * kKiB * kKiB,
              "The size limit of a request body.");
  table.Time("http.idle_timeout", config.http_idle_timeout, Seconds(1), Seconds(3600),
             "An HTTP connection that sends no request for this long is closed.");
  table.Time("http.request_timeout", config.http_request_timeout, Millis(100), Seconds(300),
             "An HTTP client that takes longer than this to send a request or to read a response "
             "is disconnected. A gRPC call ends if its request stalls for this long.");
  table.Time(
      "ttl.longest_pause", config.ttl_longest_pause, Duration(), Seconds(3600),
      "The longest pause that you expect in a client, for example from garbage collection or "
      "swapping. The ttl settings together determine the TTL below which the server warns.");
  table.Time(
      "ttl.network_p99", config.ttl_network_p99, Duration(), Seconds(60),
      "The 99th percentile of the time that a message takes between a client and the server.");
  table.Time("ttl.failover", config.ttl_failover, Duration(), Seconds(3600),
             "The time until another node has taken over from a failed leader. Use 0 for a single "
             "server.");
  table.Time("ttl.recovery", config.ttl_recovery, Duration(), Seconds(3600),
             "The time from the crash of a server until it responds again after its restart.");
  table.Time("ttl.clock_error", config.ttl_clock_error, Duration(), Seconds(60),
             "How far the clocks of a client and the server can drift apart during one TTL.");
}

}  // namespace

SettingsTable SettingsOf(Config& config) {
  SettingsTable table;
  AddGeneralSettings(table, config);
  AddCapacitySettings(table, config);
  AddDiskSettings(table, config);
  AddTlsSettings(table, config);
  AddClusterSettings(table, config);
  AddMemberSettings(table, config);
  AddRegionAndGossipSettings(table, config);
  AddTimeoutsAndLimits(table, config);
  return table;
}

}  // namespace holdfast::server
