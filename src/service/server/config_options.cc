// The table of options: what each is called, means, and may be. They are printed in this order, so
// the options of a TOML table (with a dot) come after all plain ones.
#include <cstdint>

#include "service/server/config.h"

namespace holdfast::server {
namespace {

using settings::SettingsTable;

constexpr std::uint64_t kKiB = 1024;
constexpr std::uint64_t kGiB = kKiB * kKiB * kKiB;

void AddGeneralSettings(SettingsTable& table, Config& config) {
  table.Text(
      "data_dir", config.data_dir,
      "Folder of the journal and its snapshots; made with mode 0700 if it is not there. Required.");
  table.Text("listen", config.listen, "HOST:PORT of the gRPC listener; port 0 takes a free one.");
  table.Text("resp_listen", config.resp_listen,
             "HOST:PORT of the RESP (Redis protocol) listener, which has no TLS; empty: none.");
  table.Text("http_listen", config.http_listen,
             "HOST:PORT of the HTTP listener, with the TLS files and identities of this page; "
             "empty: none.");
  table.Boolean(
      "insecure", config.insecure,
      "Allows a listener that other machines reach to be without TLS and without identities.");
  table.Text("log_level", config.log_level, "debug, info, warning or error.");
  table.Text("audit_log", config.audit_log,
             "File for one JSON line per change of ownership; empty: none. SIGHUP opens it anew.");
  table.Boolean(
      "audit_renewals", config.audit_renewals,
      "Whether successful renewals and keepalives are audited too: most lines, least news.");
  table.Time(
      "tick", config.tick, Millis(10), Millis(500),
      "Time passes in steps of at most this while nothing happens; leases end up to this late.");
  table.Time(
      "failover_grace", config.failover_grace, Duration(), Seconds(60),
      "After a restart a lease lives at least this long (or its ttl), so clients can reconnect.");
  table.Time("stop_timeout", config.stop_timeout, Duration(), Seconds(300),
             "How long a graceful stop waits for calls before it cuts them off.");
  table.Time(
      "auth_timeout", config.auth_timeout, Millis(100), Seconds(3600),
      "Where identities are required, a connection that has not authenticated within this time is "
      "closed, unless it has made a health check. Also limits the handshake of gRPC.");
  table.Time("resp_request_timeout", config.resp_request_timeout, Millis(100), Seconds(3600),
             "A RESP client that takes longer to finish a command or to read its replies is "
             "disconnected.");
  table.Bytes("segment_bytes", config.segment_bytes, 64 * kKiB, kGiB, "Size of one journal file.");
  table.Bytes("snapshot_bytes", config.snapshot_bytes, 1024 * kKiB, 1024 * kGiB,
              "A snapshot is made after this much log; bounds disk use and the time of a restart.");
  table.Bytes("batch_bytes", config.batch_bytes, 64 * kKiB, 1024 * kKiB,
              "Budget of one journal append; operations beyond it go into the next one.");
  table.Count("queue_max", config.queue_max, 64, 10'000'000,
              "Operations that may wait for the journal; more are answered OVERLOADED.");
  table.Count("max_calls", config.max_calls, 1, 10'000'000,
              "Calls that may be open at once, waiting acquires, watches and streams included. A "
              "RESP connection counts as one; the limit on file descriptors may allow fewer.");
  table.Count("max_streams", config.max_streams, 1, 1'000'000,
              "Calls that may be open at once on one connection.");
  table.Count("hot_resources", config.hot_resources, 0, 1024,
              "Busy resources that `holdfast top` can tell apart; 0: it shows none.");
  table.Text("tls.cert", config.tls_cert,
             "PEM file with the server's certificate chain; empty: no TLS.");
  table.Text("tls.key", config.tls_key, "PEM file with its private key.");
  table.Text("tls.client_ca", config.tls_client_ca,
             "PEM file with the CA of client certificates, which are then required (mutual TLS).");
}

void AddClusterSettings(SettingsTable& table, Config& config) {
  table.Text(
      "etcd.endpoints", config.etcd_endpoints,
      "HOST:PORT,... of the etcd cluster that holds the log; empty: the log is in data_dir.");
  table.Text("etcd.prefix", config.etcd_prefix, "Everything of this cluster in etcd is below it.");
  table.Bytes("etcd.quota_bytes", config.etcd_quota_bytes, 16 * kKiB * kKiB, 1024 * kGiB,
              "Space quota of the etcd members (their --quota-backend-bytes). At nine tenths of it "
              "nothing new is granted.");
  table.Text("etcd.user", config.etcd_user, "User of etcd; empty: none.");
  table.Text("etcd.password_file", config.etcd_password_file, "File with the user's password.");
  table.Text("etcd.ca", config.etcd_ca,
             "PEM file with the CA of etcd's certificates; empty: no TLS.");
  table.Text("etcd.cert", config.etcd_cert, "PEM file with this node's certificate for etcd.");
  table.Text("etcd.key", config.etcd_key, "PEM file with its private key.");
  table.Text("node.name", config.node_name,
             "Name of this node, unique in its cluster. Required with etcd.endpoints.");
  table.Text(
      "node.zone", config.node_zone,
      "Nodes of one zone fail together: the log is trimmed when snapshots are in two of them.");
  table.Text("node.listen", config.node_listen,
             "HOST:PORT for the other nodes. Required with etcd.endpoints.");
  table.Text("node.address", config.node_address,
             "HOST:PORT at which they reach it; empty: node.listen.");
  table.Text(
      "node.client_address", config.node_client_address,
      "HOST:PORT where clients reach this node, as their endpoint lists have it; empty: listen.");
  table.Text("node.ca", config.node_ca,
             "PEM file with the CA of the nodes' certificates: they prove themselves.");
  table.Text("node.cert", config.node_cert,
             "PEM file with this node's certificate for its peers; empty: no TLS.");
  table.Text("node.key", config.node_key, "PEM file with its private key.");
  table.Text("node.peers", config.node_peers,
             "Names in the nodes' certificates (common or alternative names), with commas: only "
             "these are nodes; empty: whoever node.ca has signed.");
}

void AddRegionAndGossipSettings(SettingsTable& table, Config& config) {
  table.Text(
      "global.etcd", config.global_etcd,
      "HOST:PORT,... of all voters of the global tier, the nearest first; empty: no regions.");
  table.Text("global.region", config.global_region,
             "Name of the region that this node's cluster is. Required with global.etcd.");
  table.Text("global.prefix", config.global_prefix,
             "Everything of these regions in the global tier is below it.");
  table.Time("global.validity", config.global_validity, Seconds(2), Seconds(600),
             "A region serves its domains for so long after a renewal; at least four election "
             "timeouts of the global tier, and the same in all regions.");
  table.Text("global.addresses", config.global_addresses,
             "HOST:PORT,... at which other regions reach node.listen of this region's nodes; "
             "empty: their node.address.");
  table.Text("global.client_addresses", config.global_client_addresses,
             "HOST:PORT,... at which clients in other regions reach this one; empty: "
             "node.client_address of its nodes.");
  table.Text("global.user", config.global_user, "User of the global tier; empty: none.");
  table.Text("global.password_file", config.global_password_file, "File with the user's password.");
  table.Text("global.ca", config.global_ca,
             "PEM file with the CA of the global tier's certificates; empty: no TLS.");
  table.Text("global.cert", config.global_cert,
             "PEM file with this node's certificate for the global tier.");
  table.Text("global.key", config.global_key, "PEM file with its private key.");
  table.Text("gossip.listen", config.gossip_listen,
             "HOST:PORT on which it gossips with agents and nodes, over UDP; empty: not at all.");
  table.Text("gossip.address", config.gossip_address,
             "HOST:PORT at which they reach that; empty: gossip.listen.");
  table.Text("gossip.join", config.gossip_join,
             "HOST:PORT,... of the gossip of some nodes, of all regions.");
  table.Text("gossip.key_file", config.gossip_key_file,
             "The shared keys, one in each line; the first one signs. Read again every second.");
}

void AddTimeoutsAndLimits(SettingsTable& table, Config& config) {
  table.Time("keepalive.time", config.keepalive_time, Seconds(1), Seconds(3600),
             "A connection that was quiet for this long is pinged.");
  table.Time("keepalive.timeout", config.keepalive_timeout, Millis(100), Seconds(60),
             "A ping without an answer for this long closes it; its waiters are detached.");
  table.Count("http.max_connections", config.http_max_connections, 1, 1'000'000,
              "Connections to HTTP that may be open at once.");
  table.Count("http.max_watches", config.http_max_watches, 0, 10'000,
              "Event streams of HTTP that may be open at once.");
  table.Bytes("http.header_bytes", config.http_header_bytes, kKiB, 1024 * kKiB,
              "Longest request line with its headers.");
  table.Bytes("http.body_bytes", config.http_body_bytes, kKiB, 4 * kKiB * kKiB,
              "Longest body of a request.");
  table.Time("http.idle_timeout", config.http_idle_timeout, Seconds(1), Seconds(3600),
             "A connection without a request for this long is closed.");
  table.Time("http.request_timeout", config.http_request_timeout, Millis(100), Seconds(300),
             "A client that takes longer to send a request or to take an answer is cut off.");
  table.Time("ttl.longest_pause", config.ttl_longest_pause, Duration(), Seconds(3600),
             "Longest pause of a client (garbage collection, swapping, a busy machine). With the "
             "other ttl options it gives the ttl below which the server warns.");
  table.Time("ttl.network_p99", config.ttl_network_p99, Duration(), Seconds(60),
             "99th percentile of a message's time between client and server.");
  table.Time("ttl.failover", config.ttl_failover, Duration(), Seconds(3600),
             "Time until another server has taken over; 0 with a single server.");
  table.Time("ttl.recovery", config.ttl_recovery, Duration(), Seconds(3600),
             "Time from the end of a server until its restart answers.");
  table.Time("ttl.clock_error", config.ttl_clock_error, Duration(), Seconds(60),
             "By how much clocks of clients and server may differ over one ttl.");
}

}  // namespace

SettingsTable SettingsOf(Config& config) {
  SettingsTable table;
  AddGeneralSettings(table, config);
  AddClusterSettings(table, config);
  AddRegionAndGossipSettings(table, config);
  AddTimeoutsAndLimits(table, config);
  return table;
}

}  // namespace holdfast::server
