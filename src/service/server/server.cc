#include "service/server/server.h"

#include <csignal>
#include <cstring>
#include <functional>
#include <thread>
#include <utility>
#include <vector>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/grpc/library_log.h"
#include "common/net/descriptors.h"
#include "common/net/listen.h"
#include "common/process/heartbeat.h"
#include "common/storage/posix_file_system.h"
#include "service/api/quota.h"
#include "service/console/files.h"
#include "service/front/resp/resp_front.h"
#include "service/server/api_certificate.h"
#include "service/server/backup_copier.h"
#include "service/server/backup_schedule.h"
#include "service/server/check_start.h"
#include "service/server/new_log.h"
#include "service/server/region_runtime.h"
#include "service/server/tier_connection.h"
#include "service/server/ttl_advice.h"

// This is jemalloc's. It is null in a program that has another allocator, as under a sanitizer.
// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" [[gnu::weak]] int mallctl(const char*, void*, std::size_t*, void*, std::size_t);

namespace holdfast::server {
namespace {

constexpr timespec kRefreshEvery{10, 0};

// jemalloc returns unused pages to the system only while a thread keeps allocating. Without this
// call, an idle server would keep the memory of its busiest moment, such as a flood of keys.
void ReleaseUnusedMemory() {
  if (mallctl != nullptr) {
    mallctl("arena.4096.decay", nullptr, nullptr, nullptr, 0);  // 4096 stands for all arenas.
  }
}

engine::RunnerOptions RunnerOptionsOf(const Config& config) {
  engine::RunnerOptions options;
  options.data_directory = config.data_dir;
  options.engine.batch_bytes_max = config.batch_bytes;
  options.engine.admission = {.renewals_max = config.queue_max, .others_max = config.queue_max};
  options.engine.failover_grace = config.failover_grace;
  options.engine.first_token_from_clock = TakesFirstTokenFromClock(config);
  options.journal.segment_bytes = config.segment_bytes;
  options.tick = config.tick;
  options.snapshot_bytes = config.snapshot_bytes;
  return options;
}

// For snapshots, the audit log, credentials, and connections to etcd and other nodes. An embedded
// journal also keeps each segment open, back to the older of two snapshots.
std::size_t DescriptorReserveOf(const Config& config) {
  constexpr std::size_t kBase = 256;
  return kBase +
         (config.etcd_endpoints.empty() ? 2 * config.snapshot_bytes / config.segment_bytes : 0);
}

void LogConsoleAddress(const Config& config, std::string address) {
  if (!console::IsBuiltIn()) {
    log::Info("this build has no web console; it was configured with HOLDFAST_CONSOLE=OFF");
    return;
  }
  for (const std::string_view wildcard : {"0.0.0.0:", "[::]:"}) {
    if (address.starts_with(wildcard)) {
      address.replace(0, wildcard.size(), "localhost:");
    }
  }
  log::Info("the web console is at {}://{}/ui", config.tls_cert.empty() ? "http" : "https",
            address);
}

sigset_t HandledSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGHUP);
  return signals;
}

}  // namespace

Result<std::unique_ptr<Server>> Server::Start(const Config& config) {
  std::unique_ptr<Server> server(new Server(config));
  if (const Status opened = server->Open(); !opened.ok()) {
    return opened.error();
  }
  return server;
}

Server::~Server() {
  Stop();
  quota_.Stop();  // also if no front was ever there
}

Status Server::Open() {
  (void)RenewCertificate();  // Refresh repeats it, and reports a failure.
  const auto notes = CheckStart(config_);
  if (!notes.ok()) {
    return notes.error();
  }
  log::SetLevel(LogLevelOf(config_));
  rpc::RedirectLibraryLog();
  for (const std::string& note : *notes) {
    log::Warning("{}", note);
  }
  if (Status reserved = net::ReserveDescriptors(DescriptorReserveOf(config_)); !reserved.ok()) {
    return reserved;
  }
  if (config_.etcd_endpoints.empty()) {
    HF_RETURN_IF_ERROR(CheckNewLogOfServer(config_));
  }
  HF_ASSIGN_OR_RETURN(access_, AccessControl::Open(config_));
  files_ = std::make_unique<storage::PosixFileSystem>();
  if (!config_.audit_log.empty()) {
    HF_RETURN_IF_ERROR(OpenAuditLog());
  }
  telemetry_ = std::make_unique<observe::Telemetry>(
      observe::TelemetryOptions{.hot_resources = config_.hot_resources,
                                .recommended_ttl_min = RecommendedTtlMin(config_),
                                .certificates = {{"tls.cert", config_.tls_cert},
                                                 {"node.cert", config_.node_cert},
                                                 {"etcd.cert", config_.etcd_cert},
                                                 {"global.cert", config_.global_cert}}});
  if (const Status started = StartRunner(); !started.ok()) {
    return started;
  }
  (void)access_->Reload();  // This saves the tokens. Refresh repeats and reports a failure.
  CheckMachine();
  backup_schedule_ =
      StartBackupSchedule(config_, *files_, *runner_, *backups_, upgrade_backup_, restore_needs_);
  backup_copier_ = StartBackupCopier(config_, *files_, *runner_);
  quota_.Start(*runner_);
  const Status gossips = config_.gossip_listen.empty() ? Status() : StartGossip();
  return gossips.ok() ? OpenFronts() : gossips;
}

Status Server::OpenAuditLog() {
  const auto has_room = [this] {
    return HasRoom(MeasureDisk(config_.data_dir, config_.disk_reserve_bytes), config_.audit_log);
  };
  HF_ASSIGN_OR_RETURN(audit_,
                      observe::AuditLog::Open(
                          clock_, {.path = config_.audit_log,
                                   .renewals = config_.audit_renewals,
                                   .rotation = {config_.audit_file_bytes, config_.audit_keep_bytes,
                                                config_.audit_keep_for},
                                   .has_room = has_room,
                                   .spare_folder = config_.data_dir}));
  return {};
}

// A supervisor also writes this file, so it renews that of its node.
Status Server::RenewCertificate() const {
  return process::IsSupervised() ? Status() : RenewApiCertificate(config_);
}

void Server::CheckMachine() {
  observe::MachineHealth health = monitor_.Check(audit_ == nullptr ? 0 : audit_->dropped());
  if (upgrade_backup_.has_failed) {
    health.alarms.push_back(
        {"UPGRADE_BACKUP_FAILED",
         "the backup that precedes the rise to the newest feature level has failed, so the rise "
         "waits",
         "check the free space and permissions of backup.dir; the log has the error"});
  }
  if (restore_needs_.has_failed) {
    health.alarms.push_back(
        {"BACKUP_OVERDUE",
         "no backup knows the last change to identities or to the limits of leases, so a restore "
         "would undo it",
         "check the free space and permissions of backup.dir; the log has the error"});
  }
  telemetry_->SetMachineHealth(std::move(health));
}

void Server::OnState(const core::Machine& machine, bool follows) {
  access_->OnState(machine, follows);
  if (!config_.backup_dir.empty()) {
    restore_needs_.OnState(machine, follows);
  }
}

Status Server::StartGossip() {
  const std::string& for_clients =
      config_.node_client_address.empty() ? config_.listen : config_.node_client_address;
  const bool can_be_dialled = !for_clients.starts_with("0.0.0.0:") &&
                              !for_clients.starts_with("[::]:") && !for_clients.ends_with(":0");
  // Nodes of different regions may have one name.
  const std::string& region = config_.global_region;
  const std::string name = config_.node_name.empty() || region.empty()
                               ? config_.node_name
                               : region + "/" + config_.node_name;
  auto started = gossip::Gossiper::Start(
      {.listen = config_.gossip_listen,
       .address = config_.gossip_address,
       .join = config_.gossip_join,
       .key_file = config_.gossip_key_file,
       .incarnation_file = config_.data_dir + "/incarnation",
       .info = {name, true, region, {}, can_be_dialled ? for_clients : "", {}},
       .cluster = [this] { return ClusterOf(runner_->Stats()); },
       .on_node_addresses = {}});
  if (!started.ok()) {
    Error error = started.error();
    error.field = "gossip." + (error.field.empty() ? "listen" : error.field);
    return error;
  }
  gossiper_ = std::move(*started);
  return {};
}

Status Server::StartRunner() {
  std::vector<engine::Observer*> observers = {telemetry_.get(), &quota_};
  if (audit_ != nullptr) {
    observers.push_back(audit_.get());
  }
  front::BackupSender::Options backup_options{.directory = config_.data_dir};
  backup_options.free_bytes_min =
      std::min(backup_options.free_bytes_min, config_.disk_reserve_bytes);
  engine::UpgradeBackupSource upgrade_backup;
  if (!config_.backup_dir.empty()) {
    upgrade_backup = [this] { return upgrade_backup_.state.load(); };
  }
  if (config_.etcd_endpoints.empty()) {
    engine::RunnerOptions options = RunnerOptionsOf(config_);
    options.journal.created = clock_.Wall();
    options.observers = observers;
    options.upgrade_backup = upgrade_backup;
    options.on_state = std::bind_front(&Server::OnState, this);
    auto runner = engine::EmbeddedRunner::Start(*files_, clock_, options);
    if (!runner.ok()) {
      return runner.error();
    }
    runner_ = std::move(*runner);
    backups_ = std::make_unique<front::BackupSender>(
        *files_, backup_options,
        std::bind_front(journal::WriteBackup, std::ref(*files_), config_.data_dir));
    return {};
  }
  Result<Node> node =
      StartNode(*files_, queue_, clock_, config_, RunnerOptionsOf(config_).engine,
                {*access_, *telemetry_, upgrade_backup, std::bind_front(&Server::OnState, this),
                 [this](engine::Reply& reply) { api::CompleteForStandby(quota_, reply); }});
  if (!node.ok()) {
    return node.error();
  }
  backups_ = std::make_unique<front::BackupSender>(
      *files_, backup_options, CreateBackupWriter(*files_, config_, *node->runner));
  runner_ = std::move(node->runner);
  for (engine::Observer* observer : observers) {
    runner_->AddObserver(*observer);
  }
  peers_ = std::move(node->peers);
  revocations_ = std::make_unique<RevocationReporter>(*runner_);
  return {};
}

Status Server::OpenFronts() {
  if (const Status opened = config_.resp_listen.empty() ? Status() : OpenResp(); !opened.ok()) {
    return opened;
  }
  // The last one: its metrics show the others.
  HF_RETURN_IF_ERROR(OpenHttp());
  // The clients of a single server have nowhere else to go, and it still serves their reads.
  if (runner_->Replicated()) {
    heartbeat_ = process::StartHeartbeat([this] {
      const engine::RunnerStats stats = runner_->Stats();
      if (stats.member.has_value() && stats.member->role == engine::Role::kFailed) {
        return process::kHeartbeatFailed;
      }
      if (stats.accepting_writes && stats.region.has_value() && stats.region->awaits_tier) {
        return process::kHeartbeatAwaitsTier;
      }
      return stats.accepting_writes ? process::kHeartbeatReady : process::kHeartbeatNotReady;
    });
    drain_monitor_ = std::make_unique<DrainMonitor>(
        clock_, [this] { return runner_->Stats().accepting_writes; },
        [this](std::size_t count) { DrainFronts(count); });
  }
  return {};
}

void Server::DrainFronts(std::size_t count) {
  front_->Drain(count);
  if (resp_ != nullptr) {
    resp_->Drain();
  }
}

Status Server::OpenHttp() {
  http::HttpFrontOptions options;
  options.listen = config_.listen;
  options.http1_listen = config_.http_listen;
  options.tls = {config_.tls_cert, config_.tls_key, config_.tls_client_ca};
  options.threads = config_.front_threads;
  options.loop.max_calls = config_.max_calls;
  options.loop.telemetry = telemetry_.get();
  options.loop.quota = &quota_;
  options.loop.backups = backups_.get();
  if (config_.global_follow_voters && !config_.global_etcd.empty()) {
    HF_ASSIGN_OR_RETURN(const RegionSetup setup, LoadRegionSetup(config_));
    options.loop.global_endpoints = [configured = setup.tier.endpoints, file = setup.voters_file] {
      return ClientAddressesOfVoters(LoadVoters(configured, file));
    };
  }
  options.calls.serves_console = true;
  options.other_loads = [this] { return loads(); };
  if (gossiper_ != nullptr) {
    options.loop.members = std::bind_front(&gossip::Gossiper::List, gossiper_.get());
    options.calls.more_metrics = std::bind_front(&gossip::Gossiper::Metrics, gossiper_.get());
  }
  const auto rules_of = [](const api::Authenticator& authenticator, const std::string& listen,
                           std::size_t max_watches) {
    return http::ListenerRules{.authenticator = &authenticator,
                               .is_loopback = net::IsLoopback(listen),
                               .max_watches = max_watches};
  };
  options.calls.listeners[http::kMainListener] =
      rules_of(access_->for_main(), config_.listen, engine::WatchHub::kWatchersMax);
  options.calls.listeners[http::kHttp1Listener] =
      rules_of(access_->for_http(), config_.http_listen, config_.http_max_watches);
  options.limits = {.max_connections = config_.max_connections,
                    .max_http1_connections = config_.http_max_connections,
                    .max_streams = config_.max_streams,
                    .header_bytes = config_.http_header_bytes,
                    .body_bytes = config_.http_body_bytes,
                    .idle_timeout = config_.http_idle_timeout,
                    .request_timeout = config_.http_request_timeout,
                    .auth_timeout = config_.auth_timeout,
                    .keepalive_time = config_.keepalive_time,
                    .keepalive_timeout = config_.keepalive_timeout};
  HF_ASSIGN_OR_RETURN(
      front_, http::HttpFront::Start(*runner_, clock_, access_->for_main(), audit_.get(), options));
  return {};
}

Status Server::OpenResp() {
  if (config_.resp_tls) {
    resp_tls_ = std::make_unique<tls::ServerSessionFactory>(
        tls::TlsFiles{config_.tls_cert, config_.tls_key, config_.tls_client_ca});
    if (Status loaded = resp_tls_->Reload(); !loaded.ok()) {
      return loaded;
    }
  }
  auto front = resp::StartRespFront(
      {.runner = *runner_,
       .clock = clock_,
       .authenticator = access_->for_resp(),
       .audit = audit_.get(),
       .telemetry = telemetry_.get(),
       .quota = &quota_,
       .max_calls = config_.max_calls},
      config_.resp_listen,
      {.authentication = config_.auth_timeout, .request = config_.resp_request_timeout},
      resp_tls_.get());
  if (!front.ok()) {
    return front.error();
  }
  resp_ = std::move(*front);
  log::Info("listening front={} listen={}{}", resp_->name(), resp_->address(),
            config_.resp_tls ? " tls=true" : "");
  return {};
}

std::vector<observe::FrontLoad> Server::loads() const {
  std::vector<observe::FrontLoad> loads;
  if (resp_ != nullptr) {
    loads.push_back({resp_->name(), resp_->counters(), &resp_->meter()});
  }
  return loads;
}

void Server::Stop() {
  if (stopped_ || front_ == nullptr) {
    return;
  }
  stopped_ = true;
  heartbeat_ = {};
  backup_schedule_ = {};
  backup_copier_ = {};
  drain_monitor_.reset();
  // Side by side, so that each has all of the time.
  std::vector<std::thread> stops;
  if (resp_ != nullptr) {
    stops.emplace_back([this] { resp_->Stop(config_.stop_timeout); });
  }
  front_->Stop(config_.stop_timeout);
  for (std::thread& stop : stops) {
    stop.join();
  }
  backups_.reset();  // It uses the runner's connection to etcd.
  gossiper_.reset();
  quota_.Stop();
  runner_->Stop();  // before the peers' links: a leader hands over first
  if (peers_ != nullptr) {
    peers_->Stop();
  }
}

void Server::Reopen() {
  if (audit_ != nullptr) {
    audit_->Reopen();
  }
  Refresh(/*reloads_identities=*/true);
}

void Server::Refresh(bool reloads_identities) {
  std::string problem;
  const auto note = [&problem](const Status& read) {
    problem = read.ok() ? problem : read.error().message;
  };
  note(access_->Reload(reloads_identities || config_.reload_identities ? config_source_
                                                                       : ConfigSource()));
  if (revocations_ != nullptr) {
    revocations_->Report(access_->ListUnrecordedRevocations());
  }
  note(RenewCertificate());
  note(front_->ReloadTls());
  note(resp_tls_ != nullptr ? resp_tls_->Reload() : Status());
  note(peers_ != nullptr ? peers_->ReloadTls() : Status());
  note(peers_ != nullptr ? ReloadPeerNames(config_source_, *peers_) : Status());
  if (problem != std::exchange(refresh_problem_, problem) && !problem.empty()) {
    log::Error(
        "cannot reload all credentials; a file that cannot be read keeps its previous content "
        "error=\"{}\"",
        problem);
  }
  CheckMachine();
}

void BlockSignals() {
  const sigset_t signals = HandledSignals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

void RunUntilSignal(Server& server) {
  const sigset_t signals = HandledSignals();
  for (;;) {
    const int signal = sigtimedwait(&signals, nullptr, &kRefreshEvery);
    if (signal < 0 && !CheckNodeName(server.runner()).ok()) {
      server.Stop();
      return;
    }
    if (signal < 0) {
      server.Refresh();
      ReleaseUnusedMemory();
      continue;
    }
    if (signal == SIGHUP) {
      server.Reopen();
      continue;
    }
    log::Info("holdfast is stopping signal={}", signal == SIGTERM ? "SIGTERM" : "SIGINT");
    server.Stop();
    log::Info("holdfast has stopped");
    return;
  }
}

Status RunServer(const Config& config, ConfigSource source) {
  BlockSignals();
  auto server = Server::Start(config);
  if (!server.ok()) {
    return server.error();
  }
  const std::string& http = (*server)->http_address();
  LogConsoleAddress(config, (*server)->address());
  log::Info("holdfast is ready listen={} http={} data_dir={}", (*server)->address(),
            http.empty() ? (*server)->address() : http, config.data_dir);
  (*server)->SetConfigSource(std::move(source));
  RunUntilSignal(**server);
  // A single server has no name, and no statistics once it has stopped.
  return config.etcd_endpoints.empty() ? Status() : CheckNodeName((*server)->runner());
}

}  // namespace holdfast::server
