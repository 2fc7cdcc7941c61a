#include "service/server/node.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <thread>
#include <utility>
#include <vector>

#include "common/base/endpoints.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/base/token_file.h"
#include "common/tls/certificates.h"
#include "common/tls/tls_context.h"
#include "service/core/checks.h"
#include "service/replication/etcd/client.h"
#include "service/replication/etcd_endpoints.h"
#include "service/replication/peers/leader_probe.h"
#include "service/replication/peers/peer_link.h"
#include "service/server/new_log.h"
#include "service/server/region_runtime.h"

namespace holdfast::server {
namespace {

constexpr Duration kEtcdPatience = Seconds(3);
constexpr int kEtcdPort = 2379;
// The key without its prefix, the header of the entry, and etcd's own record around them.
constexpr std::uint64_t kEtcdEntryOverheadBytes = 120;

// The client of etcd as the port that the engine knows.
class EtcdAdapter : public engine::EtcdPort {
 public:
  explicit EtcdAdapter(std::unique_ptr<etcd::Client> client) : client_(std::move(client)) {}
  void Send(std::uint64_t id, const journal::etcd::Txn& txn, Duration timeout) override {
    client_->Send(id, txn, timeout);
  }
  void Watch(std::uint64_t id, journal::etcd::Revision revision) override {
    client_->Watch(id, revision);
  }
  void StopWatch() override { client_->StopWatch(); }
  journal::etcd::Answer Call(const journal::etcd::Txn& txn, Duration timeout) override {
    return client_->Call(txn, timeout);
  }
  std::vector<journal::etcd::EndpointHealth> Health(Duration timeout) override {
    return client_->Health(timeout);
  }

 private:
  std::unique_ptr<etcd::Client> client_;
};

// The settings of a connection to etcd, which the tables etcd and global both have.
struct EtcdSettings {
  std::string table;
  const char* endpoints_key;
  const std::string& endpoints;
  const std::string& prefix;
  const std::string& user;
  const std::string& password_file;
  tls::TlsFiles files;
  bool insecure = false;
};

Result<std::string> ReadPassword(const std::string& table, const std::string& path) {
  const Result<std::string> text = ReadTextFile(path);
  const std::vector<std::string> lines = TokensOf(text.ok() ? *text : "");
  if (lines.empty()) {
    return InvalidArgument(
        table + ".password_file", "a readable file with a password",
        text.ok() ? path + " contains no password" + kCommentRule : text.error().message);
  }
  return lines.front();
}

Result<etcd::ClientOptions> ClientOptionsOf(const EtcdSettings& settings) {
  etcd::ClientOptions options;
  const Result<Endpoints> endpoints =
      ParseEndpoints(settings.endpoints, kEtcdPort, settings.endpoints_key);
  if (!endpoints.ok()) {
    return endpoints.error();
  }
  if (endpoints->addresses.empty()) {
    return InvalidArgument(settings.endpoints_key, "HOST:PORT,...",
                           std::string(settings.endpoints_key) + " contains no endpoint");
  }
  options.endpoints = endpoints->addresses;
  options.prefix = settings.prefix + "/";
  options.user = settings.user;
  options.tls = !settings.files.ca.empty() || endpoints->https;
  options.files = settings.files;
  if (const Status sound = tls::CheckTlsFiles(settings.files, settings.table); !sound.ok()) {
    return sound.error();
  }
  const bool has_password = !settings.password_file.empty();
  if (!options.tls && !endpoints->http && (has_password || !settings.insecure)) {
    HF_RETURN_IF_ERROR(CheckCleartextSecret(options.endpoints, settings.endpoints_key,
                                            has_password ? "password" : "log with its lease IDs"));
  }
  if (has_password) {
    const auto read = std::bind_front(ReadPassword, settings.table, settings.password_file);
    const Result<std::string> password = read();
    if (!password.ok()) {
      return password.error();
    }
    options.password = *password;
    // A pipe can be read only once.
    if (std::error_code error; std::filesystem::is_regular_file(settings.password_file, error)) {
      options.read_password = read;
    }
  }
  return options;
}

Result<etcd::ClientOptions> EtcdOptionsOf(const Config& config) {
  return ClientOptionsOf({"etcd",
                          "etcd.endpoints",
                          config.etcd_endpoints,
                          config.etcd_prefix,
                          config.etcd_user,
                          config.etcd_password_file,
                          {config.etcd_cert, config.etcd_key, config.etcd_ca},
                          config.insecure});
}

Status ReadAddresses(const std::string& text, int port, const char* key,
                     std::vector<std::string>& out) {
  const Result<Endpoints> endpoints = ParseEndpoints(text, port, key);
  if (!endpoints.ok()) {
    return endpoints.error();
  }
  out = endpoints->addresses;
  return core::CheckRange(out.size(), 0, core::kRegionAddressesMax, key);
}

// Without the files of the peers.
Result<RegionSetup> RegionSetupOf(const Config& config) {
  constexpr int kClientPort = 7420;
  Result<etcd::ClientOptions> tier =
      ClientOptionsOf({"global",
                       "global.etcd",
                       config.global_etcd,
                       config.global_prefix,
                       config.global_user,
                       config.global_password_file,
                       {config.global_cert, config.global_key, config.global_ca},
                       config.insecure});
  if (!tier.ok()) {
    return tier.error();
  }
  RegionSetup setup{{}, std::move(*tier), {}, {}};
  setup.tier.wide_area = true;
  setup.voters_file = config.global_follow_voters ? config.data_dir + "/voters" : "";
  setup.options.name = config.global_region;
  setup.options.prefix = config.global_prefix;
  setup.options.validity = config.global_validity;
  setup.options.failover_grace = config.failover_grace;
  const int node_port = std::stoi(config.node_listen.substr(config.node_listen.rfind(':') + 1));
  const Status read =
      core::First({ReadAddresses(config.global_addresses, node_port, "global.addresses",
                                 setup.options.addresses),
                   ReadAddresses(config.global_client_addresses, kClientPort,
                                 "global.client_addresses", setup.options.client_addresses)});
  return read.ok() ? Result<RegionSetup>(std::move(setup)) : read.error();
}

std::vector<std::string> PeerNamesOf(const Config& config) {
  std::string names = config.node_peers;
  std::replace(names.begin(), names.end(), ',', '\n');
  return LinesOf(names);
}

// Without node.peers, the CA alone decides who is a node, so it must not vouch for clients too.
Status CheckClientsAreNotNodes(const Config& config) {
  if (config.node_ca.empty() || config.tls_client_ca.empty() || !PeerNamesOf(config).empty()) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(const std::string nodes, ReadTextFile(config.node_ca));
  HF_ASSIGN_OR_RETURN(const std::string clients, ReadTextFile(config.tls_client_ca));
  if (tls::AuthoritiesOverlap(nodes, clients)) {
    return InvalidArgument("node.peers", "the names in the certificates of the nodes",
                           "node.ca and tls.client_ca share a CA, so a client could act as a node: "
                           "list the names in the nodes' certificates in node.peers");
  }
  return {};
}

Result<peers::PeerTls> PeerTlsOf(const Config& config) {
  if (const Status sound =
          tls::CheckTlsFiles({config.node_cert, config.node_key, config.node_ca}, "node");
      !sound.ok()) {
    return sound.error();
  }
  HF_RETURN_IF_ERROR(CheckClientsAreNotNodes(config));
  return peers::PeerTls{{config.node_cert, config.node_key, config.node_ca},
                        PeerNamesOf(config),
                        config.cluster_round_trip > Duration::zero(),
                        config.node_cert.empty() && !config.insecure};
}

// Fails if most members, or all that respond, have a version that must not be used. A node skips
// single ones, and waits for an etcd that is down. A tool needs etcd now, which `must_answer` says.
Status CheckEtcd(etcd::Client& client, bool must_answer) {
  bool answers = false;
  std::string why;
  Status refusal;
  std::size_t refused = 0;
  const std::vector<journal::etcd::EndpointHealth> endpoints = client.Health(kEtcdPatience);
  for (const journal::etcd::EndpointHealth& health : endpoints) {
    if (!health.answers) {
      log::Warning("etcd does not respond endpoint={} error=\"{}\"", health.endpoint,
                   health.problem);
      why = health.endpoint + ": " + health.problem;
      continue;
    }
    if (!health.problem.empty()) {
      log::Warning("an etcd endpoint is not used endpoint={} reason=\"{}\"", health.endpoint,
                   health.problem);
      why = health.endpoint + ": " + health.problem;
      refusal = health.skipped ? refusal : Error{ErrorCode::kUnsupported, why, {}, {}};
      refused += health.skipped ? 0 : 1;
      continue;
    }
    answers = true;
    log::Info("etcd endpoint={} version={} db_bytes={}", health.endpoint, health.version,
              health.db_bytes);
    if (!health.advice.empty()) {
      log::Warning("etcd endpoint={} {}", health.endpoint, health.advice);
    }
  }
  if (refused > 0 && (!answers || 2 * refused > endpoints.size())) {
    return refusal;
  }
  if (!answers && must_answer) {
    return Error{ErrorCode::kUnavailable, "no etcd endpoint responds: " + why, {}, {}};
  }
  if (!answers) {
    log::Warning("no etcd endpoint responds; this node keeps waiting for one");
  }
  return {};
}

engine::ReplicatedOptions OptionsOf(const Config& config, const engine::EngineOptions& engine,
                                    AccessControl& access, const observe::Telemetry& telemetry) {
  engine::ReplicatedOptions options;
  options.data_directory = config.data_dir;
  options.member.name = config.node_name;
  options.member.zone = config.node_zone;
  options.member.address = config.node_address.empty() ? config.node_listen : config.node_address;
  options.member.client_address =
      config.node_client_address.empty() ? config.listen : config.node_client_address;
  options.member.prefix = config.etcd_prefix;
  options.member.engine = engine;
  options.member.tick = config.tick;
  options.member.detector.interval_min = config.tick;
  options.member.store_quota_bytes = config.etcd_quota_bytes;
  options.member.confirmed_entry = config.etcd_confirm_entry;
  options.member.entry_overhead_bytes = kEtcdEntryOverheadBytes + config.etcd_prefix.size();
  options.member.snapshot_bytes = config.snapshot_bytes;
  options.member.has_own_etcd = !config.cluster_nodes.empty();
  // A write through a member that does not lead takes two round trips, and may wait for another.
  options.member.round_trip = config.cluster_round_trip;
  options.member.append_timeout += 3 * config.cluster_round_trip;
  options.member.detector.deviation_min += config.cluster_round_trip / 2;
  // The log stays in etcd until every node has a snapshot, so it needs room for several.
  options.member.log_bytes_max = 4 * config.snapshot_bytes;
  std::uint64_t incarnation = 0;
  for (const std::uint8_t byte : RandomId()) {
    incarnation = incarnation << 8U | byte;
  }
  options.member.incarnation = incarnation;
  options.member.check_new_log = std::bind_front(CheckNewLog, config);
  options.member.file_identities = [&access] {
    return access.for_main().directory().file_identities()->digest;
  };
  options.member.alarms = [&telemetry] {
    return telemetry.machine_health().value_or(observe::MachineHealth()).alarms;
  };
  return options;
}

}  // namespace

Status CheckNodeFiles(const Config& config) {
  const Result<etcd::ClientOptions> options = EtcdOptionsOf(config);
  if (!options.ok()) {
    return options.error();
  }
  if (!config.global_etcd.empty()) {
    if (const Result<RegionSetup> region = RegionSetupOf(config); !region.ok()) {
      return region.error();
    }
  }
  HF_RETURN_IF_ERROR(PeerTlsOf(config));
  return {};
}

Result<RegionSetup> LoadRegionSetup(const Config& config) {
  HF_ASSIGN_OR_RETURN(RegionSetup setup, RegionSetupOf(config));
  HF_ASSIGN_OR_RETURN(setup.tls, PeerTlsOf(config));
  return setup;
}

ConfigSource CreateConfigSource(const std::string& path,
                                const std::vector<std::string>& overrides) {
  std::error_code error;
  return std::filesystem::is_regular_file(path, error)
             ? ConfigSource(std::bind_front(LoadConfig, path, overrides))
             : ConfigSource();
}

Status ReloadPeerNames(const ConfigSource& source, peers::PeerServer& peers) {
  if (!source) {
    return {};
  }
  const Result<Config> config = source();
  return config.ok() ? peers.SetPeerNames(PeerNamesOf(*config))
                     : config.error().WithContext("node.peers");
}

Result<Node> StartNode(storage::FileSystem& files, rpc::Queue& queue, Clock& clock,
                       const Config& config, const engine::EngineOptions& engine, NodeHooks hooks) {
  Result<etcd::ClientOptions> etcd_options = EtcdOptionsOf(config);
  if (!etcd_options.ok()) {
    return etcd_options.error();
  }
  const Result<peers::PeerTls> tls = PeerTlsOf(config);
  if (!tls.ok()) {
    return tls.error();
  }
  etcd_options->is_distant = tls->is_distant;
  const auto make_ports = [&](engine::PortSink& sink,
                              const journal::etcd::KnownLog& known) -> Result<engine::Ports> {
    etcd_options->known_log = known;
    etcd::Client::Handlers handlers;
    handlers.on_answer = [&sink](std::uint64_t id, journal::etcd::Answer&& answer) {
      sink.OnEtcdAnswer(id, std::move(answer));
    };
    handlers.on_news = [&sink](std::uint64_t id, journal::etcd::WatchNews&& news) {
      sink.OnEtcdNews(id, std::move(news));
    };
    Result<std::unique_ptr<etcd::Client>> client =
        etcd::Client::Create(*etcd_options, queue, std::move(handlers));
    if (!client.ok()) {
      return client.error();
    }
    if (const Status checked = CheckEtcd(**client, /*must_answer=*/false); !checked.ok()) {
      return checked.error();
    }
    engine::Ports ports;
    ports.etcd = std::make_unique<EtcdAdapter>(std::move(*client));
    ports.peers = peers::MakePeerLink(sink, queue, *tls);
    return ports;
  };
  engine::ReplicatedOptions options = OptionsOf(config, engine, hooks.access, hooks.telemetry);
  options.member.upgrade_backup = std::move(hooks.upgrade_backup);
  options.on_state = std::move(hooks.on_state);
  options.check_leader = peers::CreateLeaderCheck(queue, clock, *tls);
  if (!config.global_etcd.empty()) {
    const Result<RegionSetup> region = LoadRegionSetup(config);
    if (!region.ok()) {
      return region.error();
    }
    options.member.engine.regional = true;
    options.make_interceptor = [&queue, &clock,
                                setup = *region](const engine::InterceptorContext& site) {
      return MakeRegionRuntime(site, queue, clock, setup);
    };
  }
  Node node;
  Result<std::unique_ptr<engine::ReplicatedRunner>> runner =
      engine::ReplicatedRunner::Start(files, clock, options, make_ports);
  if (!runner.ok()) {
    return runner.error();
  }
  node.runner = std::move(*runner);
  Result<std::unique_ptr<peers::PeerServer>> peers = peers::PeerServer::Start(
      *node.runner, queue, config.node_listen, *tls, std::move(hooks.complete_reply));
  if (!peers.ok()) {
    return peers.error();
  }
  node.peers = std::move(*peers);
  return node;
}

Status CheckNodeName(const engine::Runner& runner) {
  const std::optional<engine::MemberStatus> member = runner.Stats().member;
  if (member.has_value() && member->role == engine::Role::kFailed &&
      member->name_used_at.has_value()) {
    return InvalidArgument("node.name", "a name that no other node uses", member->problem);
  }
  return {};
}

namespace {

// For tools that wait for each answer.
struct EtcdTool {
  rpc::Queue queue;
  std::unique_ptr<etcd::Client> client;

  Status Open(const Config& config) {
    const Result<etcd::ClientOptions> options = EtcdOptionsOf(config);
    if (!options.ok()) {
      return options.error();
    }
    Result<std::unique_ptr<etcd::Client>> made = etcd::Client::Create(*options, queue, {});
    if (!made.ok()) {
      return made.error();
    }
    client = std::move(*made);
    if (Status checked = CheckEtcd(*client, /*must_answer=*/true);
        !checked.ok() || client->CheckEndpoints().ok()) {
      return checked;
    }
    std::this_thread::sleep_for(journal::etcd::EndpointSet::kComparisonTimeout);
    client->Health(kEtcdPatience);
    return client->CheckEndpoints();
  }
  journal::etcd::Answer operator()(const journal::etcd::Txn& txn) const {
    return client->Call(txn, kEtcdPatience);
  }
};

}  // namespace

Result<journal::BackupSummary> BackupLog(storage::FileSystem& files, const Config& config,
                                         const std::string& directory, const std::string& output) {
  EtcdTool etcd;
  if (const Status opened = etcd.Open(config); !opened.ok()) {
    return opened.error();
  }
  return engine::BackupCluster(files, config.etcd_prefix, directory, std::cref(etcd), output);
}

journal::BackupWriter CreateBackupWriter(storage::FileSystem& files, const Config& config,
                                         engine::ReplicatedRunner& runner) {
  return [&](storage::File& file,
             const journal::BackupPacer& pace) -> Result<journal::BackupSummary> {
    // Such a node may know that etcd has lost acknowledged entries.
    if (const auto member = runner.Stats().member; member.has_value() && !member->problem.empty()) {
      return UnavailableError("this node cannot serve requests: " + member->problem);
    }
    const auto read = [&](const auto& txn) { return runner.ReadEtcd(txn, kEtcdPatience); };
    return engine::WriteClusterBackup(files, config.etcd_prefix, config.data_dir, read, file, pace);
  };
}

Result<engine::ClusterRecoveryReport> RecoverLog(storage::FileSystem& files, Clock& clock,
                                                 const Config& config,
                                                 const engine::ClusterRecoveryOptions& options) {
  EtcdTool etcd;
  if (const Status opened = etcd.Open(config); !opened.ok()) {
    return opened.error();
  }
  const auto pause = [](Duration duration) { std::this_thread::sleep_for(duration); };
  engine::ClusterRecoveryOptions known = options;
  for (const journal::etcd::EndpointHealth& health : etcd.client->Health(kEtcdPatience)) {
    if (health.has_position) {
      known.spare_entries =
          std::max(known.spare_entries.value_or(health.spare_entries), health.spare_entries);
    }
  }
  return engine::RecoverCluster(files, clock, std::cref(etcd), pause, known);
}

}  // namespace holdfast::server
