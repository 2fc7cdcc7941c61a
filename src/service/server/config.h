// The configuration of a server: one plain struct. A TOML file sets it, flags of the form key=value
// override the file. `holdfast server --print-config` shows every option with its default, unit and
// meaning (PrintConfig).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/log.h"
#include "common/base/time.h"
#include "common/net/connection_limiter.h"
#include "common/settings/settings_table.h"
#include "holdfast/result.h"
#include "service/api/auth.h"

namespace holdfast::server {

// What each option means is written once, in the table of config_options.cc, together with its
// range.
struct Config {
  std::string data_dir;
  std::string listen = "127.0.0.1:7420";
  std::string resp_listen;  // empty: no RESP front
  bool resp_tls = false;
  std::string http_listen;
  bool insecure = false;
  bool anonymous_any_address = false;
  bool local_admin = false;
  bool reload_identities = false;
  std::string log_level = "info";
  std::string audit_log;
  bool audit_renewals = false;
  std::uint64_t audit_file_bytes = 0;
  std::uint64_t audit_keep_bytes = 0;
  Duration audit_keep_for{};
  std::uint64_t disk_reserve_bytes = std::uint64_t{1} << 30U;
  std::string first_token = "auto";
  std::string backup_dir;
  Duration backup_interval = Seconds(86'400);
  std::uint64_t backup_keep = 7;
  std::string backup_command;
  Duration tick = Millis(200);
  Duration failover_grace = Seconds(10);
  Duration stop_timeout = Seconds(5);
  Duration auth_timeout = Seconds(10);
  Duration resp_request_timeout = Seconds(30);
  std::uint64_t segment_bytes = std::uint64_t{32} << 20U;
  std::uint64_t snapshot_bytes = std::uint64_t{256} << 20U;
  std::uint64_t batch_bytes = std::uint64_t{1} << 20U;
  std::uint64_t queue_max = 65'536;
  std::uint64_t front_threads = 1;
  std::uint64_t max_calls = 100'000;
  std::uint64_t max_connections = 100'000;
  std::uint64_t max_streams = 10'000;
  std::string tls_cert;
  std::string tls_key;
  std::string tls_client_ca;
  bool tls_require_identity = true;
  Duration tls_warn_before = 30 * Seconds(86'400);
  std::string etcd_endpoints;  // empty: embedded
  std::string etcd_prefix = "/holdfast";
  std::uint64_t etcd_quota_bytes = std::uint64_t{2} << 30U;
  std::uint64_t etcd_confirm_entry = 0;
  std::string etcd_user;
  std::string etcd_password_file;
  std::string etcd_ca;
  std::string etcd_cert;
  std::string etcd_key;
  std::string node_name;
  std::string node_zone;
  std::string node_listen;
  std::string node_address;         // empty: node_listen
  std::string node_client_address;  // empty: listen
  std::string node_ca;
  std::string node_cert;
  std::string node_key;
  std::string node_peers;     // empty: any certificate of node_ca
  std::string cluster_nodes;  // If it is set, the machine runs its own etcd member.
  bool cluster_follow_nodes = false;
  Duration cluster_stop_delay{};
  std::string cluster_permit_file;  // It has no effect, but 0.4.0 wrote it into machines' files.
  std::string cluster_etcd_program;
  std::string cluster_etcd_metrics_listen;
  Duration cluster_election_timeout = Millis(500);
  Duration cluster_round_trip{};
  Duration cluster_defragment_after = Seconds(600);
  std::string global_etcd;  // empty: no regions
  bool global_follow_voters = false;
  std::string global_region;
  std::string global_prefix = "/holdfast-global";
  Duration global_validity = Seconds(6);
  std::string global_addresses;  // empty: those of the nodes
  std::string global_client_addresses;
  std::string global_user;
  std::string global_password_file;
  std::string global_ca;
  std::string global_cert;
  std::string global_key;
  std::string gossip_listen;   // empty: no gossip
  std::string gossip_address;  // empty: gossip_listen
  std::string gossip_join;
  std::string gossip_key_file;
  Duration keepalive_time = Seconds(10);
  Duration keepalive_timeout = Seconds(5);
  std::uint64_t http_max_connections = 1000;
  std::uint64_t http_max_watches = 500;
  std::uint64_t http_header_bytes = std::uint64_t{16} << 10U;
  std::uint64_t http_body_bytes = std::uint64_t{64} << 10U;
  Duration http_idle_timeout = net::kHttpIdleTimeout;
  Duration http_request_timeout = Seconds(10);
  std::uint64_t hot_resources = 1024;
  Duration ttl_longest_pause = Seconds(1);
  Duration ttl_network_p99 = Millis(20);
  Duration ttl_failover = Duration::zero();
  Duration ttl_recovery = Seconds(2);
  Duration ttl_clock_error = Millis(10);
  std::vector<api::Identity> identities;

  bool operator==(const Config&) const = default;
};

// Returns the table of all options, which refers to the members of `config`.
settings::SettingsTable SettingsOf(Config& config);

// `path` may be empty: defaults and overrides only. kInvalidArgument names the option and its limit
// (for an unknown one, the nearest that exists), kIo the file.
Result<Config> LoadConfig(const std::string& path, const std::vector<std::string>& overrides);

// Is LoadConfig without CheckConfig, for tools that need only some of a node's settings.
Result<Config> ReadConfig(const std::string& path, const std::vector<std::string>& overrides);

// Rules between options: TLS files come together, a listener that others reach needs TLS and
// callers with names.
Status CheckConfig(const Config& config);

// A TOML file with every option, its value, meaning and range. Loading it gives the same
// configuration.
std::string PrintConfig(const Config& config);

log::Level LogLevelOf(const Config& config);

}  // namespace holdfast::server
