// Checks the agent's flags, and starts its quota, sessions and gossip in that order.
#include "agent/daemon/daemon.h"

#include <algorithm>
#include <utility>

#include "client/connect/service.h"
#include "client/library/connect.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/http/monitoring.h"
#include "common/net/connection_limiter.h"
#include "common/net/descriptors.h"
#include "common/net/listen.h"
#include "common/tls/certificate_metrics.h"
#include "service/core/checks.h"
#include "service/core/hash.h"

namespace holdfast::agent_daemon {
namespace {

constexpr const char* kQuotaHttp = "127.0.0.1:7440";
// These descriptors are reserved for the agent's files and its links, one for each token.
constexpr std::size_t kAgentDescriptorReserve = 512;

// Fails if `option` is given without the flag `other`.
Status Requires(bool is_given, const char* option, bool other_is_given, const std::string& other) {
  return !is_given || other_is_given
             ? Status()
             : InvalidArgument(option, "together with " + other,
                               "--" + std::string(option) + " needs " + other);
}

Result<mode_t> ParseSocketMode(const std::optional<std::string>& text) {
  const std::string digits = text.value_or("660");
  if (digits.size() < 3 || digits.size() > 4 ||
      digits.find_first_not_of("01234567") != digits.npos ||
      (digits.size() == 4 && digits.front() != '0')) {
    return InvalidArgument("socket-mode", "octal, such as 660",
                           digits + " is not a valid file mode");
  }
  return static_cast<mode_t>(std::stoi(digits, nullptr, 8));
}

Result<limits::Mode> ThrottleModeOf(const AgentSettings& settings) {
  return limits::ParseMode(settings.throttle.value_or("leased"), "throttle");
}

Status CheckThrottle(const AgentSettings& settings) {
  const Result<limits::Mode> mode = ThrottleModeOf(settings);
  if (!mode.ok() || !settings.throttle.has_value()) {
    return mode.ok() ? Status() : mode.error();
  }
  const bool is_leased = *mode == limits::Mode::kLeased;
  return core::First(
      {Requires(true, "throttle", !settings.resp.empty() || settings.sessions, "--resp"),
       Requires(is_leased, "throttle", !settings.region.empty(), "--region for leased pools"),
       Requires(!settings.pool_regions.empty(), "create-pools", is_leased, "--throttle leased")});
}

Status CheckQuota(const AgentSettings& settings) {
  const auto& regions = settings.pool_regions;
  if (!regions.empty() && std::count(regions.begin(), regions.end(), settings.region) == 0) {
    return InvalidArgument("create-pools", "a list of regions that includes " + settings.region,
                           "--create-pools must include this agent's own region");
  }
  if (!regions.empty() && settings.resp.empty() && !settings.sessions) {
    return InvalidArgument("create-pools", "together with --resp",
                           "--create-pools creates pools for CL.THROTTLE, which needs --resp");
  }
  return {};
}

// Sessions are served on loopback only. Over a network, tokens would travel in plain text, and a
// broken connection would not mean that its process has died.
Status CheckListener(const AgentSettings& settings, const char* option,
                     const std::string& address) {
  return address.empty() || settings.HasQuota() || (settings.sessions && net::IsLoopback(address))
             ? Status()
             : InvalidArgument(option, "a loopback address, with --sessions",
                               "without --region, this listener needs --sessions and a loopback "
                               "address, because sessions serve only local processes");
}

}  // namespace

Status CheckSettings(const AgentSettings& s) {
  const bool gossips = !s.gossip.listen.empty();
  if (!s.HasQuota() && !s.sessions && !gossips) {
    return InvalidArgument(
        "region", "--region, --rules, --pools or --throttle for quota, --sessions, or --gossip",
        "the agent has nothing to do: set --region, --rules, --pools, --throttle, --sessions or "
        "--gossip");
  }
  return core::First(
      {Requires(!s.pool_regions.empty(), "create-pools", !s.region.empty(), "--region"),
       Requires(!s.global_endpoints.empty(), "global-endpoints", !s.region.empty(), "--region"),
       Requires(s.first_lease_wait.has_value(), "first-lease-wait", s.HasQuota(), "--region"),
       Requires(s.local_keys_max.has_value(), "local-max-keys", s.HasQuota(),
                "--rules or --throttle"),
       Requires(s.unknown_pools.has_value(), "unknown-pools-on-unavailable", s.HasQuota(),
                "--region, --rules, --pools or --throttle"),
       CheckThrottle(s),
       Requires(!s.socket.empty(), "socket", s.sessions, "--sessions"),
       Requires(s.socket_mode.has_value(), "socket-mode", s.sessions, "--sessions"),
       Requires(s.session_ttl.has_value(), "session-ttl", s.sessions, "--sessions"),
       Requires(s.grace.has_value(), "grace", s.sessions, "--sessions"),
       Requires(s.cache_leaders, "cache-leaders", s.sessions, "--sessions"),
       Requires(!s.gossip.join.empty(), "gossip-join", gossips, "--gossip"),
       Requires(!s.gossip.address.empty(), "gossip-address", gossips, "--gossip"),
       Requires(!s.gossip.key_file.empty(), "gossip-key-file", gossips, "--gossip"),
       Requires(gossips, "gossip", s.sessions || !s.state_directory.empty(), "--data-dir"),
       core::CheckRange(s.session_ttl.value_or(Seconds(1)), Seconds(1), Seconds(180),
                        "session-ttl"),
       core::CheckRange(s.grace.value_or(Duration{}), Duration{}, Seconds(3600), "grace"),
       CheckListener(s, "grpc", s.grpc.listen),
       CheckListener(s, "resp", s.resp),
       net::CheckOpenListener("http", s.http.value_or(""), s.insecure),
       net::CheckOpenListener("grpc", s.grpc.listen, s.insecure),
       net::CheckOpenListener("resp", s.resp, s.insecure),
       CheckQuota(s)});
}

Daemon::Daemon(const cli::Connection& connection, const AgentSettings& settings, OnFatal on_fatal)
    : connection_(connection),
      settings_(settings),
      on_fatal_(std::move(on_fatal)),
      http_listen_(settings.http.value_or(settings.HasQuota() ? kQuotaHttp : "")) {}

Result<std::unique_ptr<Daemon>> Daemon::Start(const cli::Connection& connection,
                                              const AgentSettings& settings,
                                              std::optional<LoadedRules> rules, OnFatal on_fatal) {
  std::unique_ptr<Daemon> daemon(new Daemon(connection, settings, std::move(on_fatal)));
  if (const Status opened = daemon->Open(std::move(rules)); !opened.ok()) {
    return opened.error();
  }
  daemon->LogReady();
  return daemon;
}

Status Daemon::Open(std::optional<LoadedRules> rules) {
  HF_ASSIGN_OR_RETURN(const mode_t mode, ParseSocketMode(settings_.socket_mode));
  HF_ASSIGN_OR_RETURN(service_, cli::OptionsOf(connection_));
  HF_RETURN_IF_ERROR(net::ReserveDescriptors(kAgentDescriptorReserve));
  HF_ASSIGN_OR_RETURN(auto socket,
                      settings_.sessions ? OpenSocket(settings_.socket, mode) : AgentSocket());
  socket_path_ = socket.path;
  grpc_listen_ = GrpcAddressOf(settings_.grpc, rules);
  if (settings_.HasQuota()) {
    HF_RETURN_IF_ERROR(StartQuota(std::move(rules)));
  } else if (!settings_.state_directory.empty()) {
    HF_RETURN_IF_ERROR(files_.CreateDirectory(settings_.state_directory));
  }
  if (settings_.sessions) {
    HF_RETURN_IF_ERROR(StartSessions(std::move(socket)));
  }
  if (!settings_.gossip.listen.empty()) {
    HF_RETURN_IF_ERROR(StartGossip());
  }
  HF_RETURN_IF_ERROR(StartQuotaListeners());
  if (session_server_ != nullptr) {
    session_server_->Serve();
  }
  return {};
}

Daemon::~Daemon() {
  if (quota_ != nullptr) {
    quota_->StopWaiting();
  }
  if (const Status left = quota_ != nullptr ? quota_->Leave() : Status(); !left.ok()) {
    log::Warning("the quota leases were not released and will expire error=\"{}\"",
                 left.error().message);
  }
  std::unique_lock lock(gossiper_mutex_);
  std::unique_ptr<gossip::Gossiper> gossiper = std::move(gossiper_);
  lock.unlock();
  gossiper.reset();
  resp_.reset();
  grpc_.reset();
  http_.reset();
  session_server_.reset();
}

bool Daemon::IsShared(const std::string& address) const {
  return settings_.sessions && !address.empty() && net::IsLoopback(address);
}

std::string Daemon::StateFilePath(const char* name) const {
  const std::string& directory = settings_.state_directory;
  return (directory.empty() ? socket_path_ + "." : directory + "/") + name;
}

agent::RespFrontOptions Daemon::RespOptions() const {
  return {.listen = settings_.resp,
          .name_space = service_.namespace_name.empty() ? "default" : service_.namespace_name,
          .pools = {.regions = settings_.pool_regions,
                    .region = settings_.region,
                    .lease = settings_.global_endpoints.empty() ? client::PoolSpec().lease
                                                                : kGlobalPoolLease},
          .throttle_mode = *ThrottleModeOf(settings_)};
}

Status Daemon::StartQuota(std::optional<LoadedRules> rules) {
  agent::AgentOptions options{.service = service_,
                              .region = settings_.region,
                              .global_endpoints = settings_.global_endpoints,
                              .state_directory = settings_.state_directory,
                              .name = settings_.name,
                              .token_source = cli::TokenSourceOf(connection_),
                              .on_fatal = on_fatal_,
                              .pools = settings_.pools};
  if (!settings_.pool_regions.empty()) {
    // One pipeline of CL.THROTTLE can create hundreds of pools, whose leases take longer.
    options.first_lease_wait = Seconds(1);
  }
  if (!settings_.global_endpoints.empty()) {
    options.first_lease_wait = Seconds(3);  // A first lease takes about ten round trips.
  }
  options.first_lease_wait = settings_.first_lease_wait.value_or(options.first_lease_wait);
  options.local_keys_max = settings_.local_keys_max.value_or(options.local_keys_max);
  options.expects_service = !settings_.region.empty() || !settings_.pools.empty() ||
                            connection_.endpoints != cli::Connection().endpoints;
  options.admits_unknown_pools = settings_.unknown_pools == "allow";
  auto quota = agent::Agent::Start(files_, std::move(options));
  if (!quota.ok()) {
    return quota.error();
  }
  quota_ = std::move(*quota);
  rules_ = QuotaRules::Start(settings_.grpc, std::move(rules), *quota_);
  return {};
}

Status Daemon::StartSessions(AgentSocket socket) {
  // This checks the endpoints and reads the certificates, with the same errors as other
  // subcommands.
  const Result<client::Connection> checked = client::Connect(service_);
  if (!checked.ok()) {
    return checked.error();
  }
  const client::ClientOptions& service = checked->options;
  if (std::count(service.endpoints.begin(), service.endpoints.end(), "unix:" + socket.path) > 0) {
    return InvalidArgument("endpoints", "addresses of Holdfast servers",
                           "the endpoints include this agent's own socket: is HOLDFAST_ENDPOINTS "
                           "set in the agent's environment?");
  }
  const auto shared = [&](const std::string& address) { return IsShared(address) ? address : ""; };
  SessionServerOptions options;
  options.proxy.endpoints = service.endpoints;
  options.proxy.owner = std::string(core::kAgentOwnerPrefix) + cli::DefaultOwner();
  options.proxy.session_ttl = settings_.session_ttl.value_or(options.proxy.session_ttl);
  options.proxy.grace = settings_.grace.value_or(options.proxy.grace);
  options.proxy.caches_leaders = settings_.cache_leaders;
  options.proxy.seed = core::Hash64(ToHex(RandomId()));
  options.proxy.has_tls = service.tls;
  options.proxy.has_credential = !service.token.empty() || !service.tls_cert_file.empty();
  options.credential = {service.tls,
                        {service.tls_cert_file, service.tls_key_file, service.tls_ca_file},
                        cli::TokenSourceOf(connection_),
                        service.allow_cleartext_token};
  options.sessions_file = StateFilePath("sessions");
  options.grpc = shared(grpc_listen_);
  options.http = shared(http_listen_);
  options.resp = shared(settings_.resp);
  options.extra_methods = rules_ != nullptr ? rules_->methods() : agent::GrpcFront::Methods();
  options.http_api = MakeHttpApi();
  options.resp_extras = {
      cli::DefaultOwner(),
      quota_ != nullptr ? agent::MakeQuotaExtension(*quota_, RespOptions()) : nullptr};
  options.members = [this](v1::ListMembersResponse& response) {
    WithGossiper([&](gossip::Gossiper& gossiper) { gossiper.List(response); });
  };
  options.hooks = {[this] { WithGossiper(&gossip::Gossiper::ProbeTrackedNodes); }, on_fatal_};
  auto server = SessionServer::Open(std::move(socket), std::move(options));
  if (!server.ok()) {
    return server.error();
  }
  session_server_ = std::move(*server);
  return {};
}

Status Daemon::StartGossip() {
  gossip::GossiperOptions options = settings_.gossip;
  options.incarnation_file = StateFilePath("incarnation");
  options.info.name = settings_.name;
  options.info.region = settings_.region;
  if (session_server_ != nullptr) {
    options.cluster = [this] { return session_server_->runner().cluster(); };
    options.on_node_addresses = [this](const gossip::NodeAddresses& nodes) {
      session_server_->runner().SetRoutes({nodes.reachable, nodes.unreachable});
    };
  }
  auto started = gossip::Gossiper::Start(std::move(options));
  if (!started.ok()) {
    Error error = started.error();
    std::replace(error.field.begin(), error.field.end(), '_', '-');
    error.field =
        error.field.empty() || error.field == "name" ? error.field : "gossip-" + error.field;
    return error;
  }
  const std::lock_guard lock(gossiper_mutex_);
  gossiper_ = std::move(*started);
  return {};
}

void Daemon::WithGossiper(const std::function<void(gossip::Gossiper&)>& use) const {
  const std::lock_guard lock(gossiper_mutex_);
  if (gossiper_ != nullptr) {
    use(*gossiper_);
  }
}

// Starts the listeners that serve only quota and metrics. These are all listeners of an agent
// without sessions, and otherwise those that other machines can reach.
Status Daemon::StartQuotaListeners() {
  const auto keep = [](auto started, auto& place) -> Status {
    HF_ASSIGN_OR_RETURN(place, std::move(started));
    return {};
  };
  const auto is_own = [&](const std::string& address) {
    return !address.empty() && !IsShared(address);
  };
  if (is_own(http_listen_) || (quota_ != nullptr && !settings_.sessions)) {
    HF_RETURN_IF_ERROR(
        keep(agent::HttpFront::Start(http_listen_, agent::MakeHttpHandler(MakeHttpApi())), http_));
  }
  if (is_own(grpc_listen_)) {
    HF_RETURN_IF_ERROR(keep(agent::GrpcFront::Start(grpc_listen_, rules_->methods()), grpc_));
  }
  if (is_own(settings_.resp)) {
    HF_RETURN_IF_ERROR(keep(agent::StartRespFront(*quota_, RespOptions()), resp_));
  }
  return {};
}

agent::HttpApi Daemon::MakeHttpApi() const {
  return {
      .limiter = quota_.get(),
      .metrics = [this] { return Metrics(); },
      .check_health =
          [this] { return session_server_ != nullptr ? session_server_->CheckSocket() : Status(); },
      .check_ready = [this]() -> Status {
        if (session_server_ != nullptr && !session_server_->runner().Stats().accepting_writes) {
          return UnavailableError("the agent cannot reach the service");
        }
        return quota_ != nullptr ? quota_->CheckReady() : Status();
      },
      .name_space = service_.namespace_name.empty() ? "default" : service_.namespace_name};
}

std::string Daemon::Metrics() const {
  std::string text = quota_ != nullptr ? quota_->Metrics() + rules_->Metrics() : "";
  text += session_server_ != nullptr ? session_server_->Metrics() : "";
  WithGossiper([&](gossip::Gossiper& gossiper) { text += gossiper.Metrics(); });
  metrics::MetricFamilies certificates;
  tls::AddCertificateMetrics(certificates, {{"cert", service_.tls_cert_file}});
  return text + certificates.Text() + net::ConnectionLimiter::Metrics("holdfast_agent_");
}

void Daemon::ReloadRules() {
  if (rules_ != nullptr) {
    rules_->Reload();
  }
}

void Daemon::LogReady() const {
  const auto address = [&](const auto& own, Protocol protocol) {
    const std::string shared = session_server_ != nullptr ? session_server_->address(protocol) : "";
    return own != nullptr ? own->address() : shared.empty() ? "off" : shared;
  };
  if (const std::string grpc = address(grpc_, Protocol::kGrpc); grpc != "off") {
    log::Info("agent serves gRPC address={} pools_of_rules={}", grpc,
              rules_ != nullptr ? rules_->CountPools() : 0);
  }
  log::Info("agent is ready http={} resp={}{}{}", address(http_, Protocol::kHttp),
            address(resp_, Protocol::kResp),
            quota_ != nullptr
                ? " region=" + (settings_.region.empty() ? "none" : settings_.region) +
                      " agent=" + quota_->id()
                : "",
            session_server_ != nullptr ? " socket=" + socket_path_ : "");
}

}  // namespace holdfast::agent_daemon
