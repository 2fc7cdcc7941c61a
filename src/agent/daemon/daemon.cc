#include "agent/daemon/daemon.h"

#include <algorithm>
#include <utility>

#include "client/connect/service.h"
#include "common/base/log.h"
#include "common/net/connection_limiter.h"
#include "common/net/descriptors.h"
#include "common/net/listen.h"
#include "common/tls/certificate_metrics.h"
#include "service/core/checks.h"

namespace holdfast::cli {
namespace {

using agent_host::Protocol;

constexpr const char* kQuotaHttp = "127.0.0.1:7440";
// For the agent's files and its links to the service, of which there is one for each token.
constexpr std::size_t kAgentDescriptorReserve = 512;

Status Needs(bool is_given, const char* option, bool is_there, const std::string& other) {
  return !is_given || is_there ? Status()
                               : InvalidArgument(option, "together with " + other,
                                                 "--" + std::string(option) + " needs " + other);
}

Result<mode_t> ModeOf(const std::optional<std::string>& text) {
  const std::string digits = text.value_or("660");
  if (digits.size() < 3 || digits.size() > 4 ||
      digits.find_first_not_of("01234567") != digits.npos ||
      (digits.size() == 4 && digits.front() != '0')) {
    return InvalidArgument("socket-mode", "octal, such as 660", digits + " is no mode of a socket");
  }
  return static_cast<mode_t>(std::stoi(digits, nullptr, 8));
}

Status CheckQuota(const AgentSettings& settings) {
  const auto& regions = settings.pool_regions;
  if (!regions.empty() && std::count(regions.begin(), regions.end(), settings.region) == 0) {
    return InvalidArgument("make-pools", "regions, with " + settings.region + " among them",
                           "the pools that this agent makes would not have its own region");
  }
  if (!regions.empty() && settings.resp.empty() && !settings.sessions) {
    return InvalidArgument("make-pools", "together with --resp",
                           "pools are made for CL.THROTTLE, which needs --resp");
  }
  return {};
}

// Tokens would cross the network in plain text, and a connection that breaks there is no process
// that has ended.
Status CheckListener(const AgentSettings& settings, const char* option,
                     const std::string& address) {
  return address.empty() || settings.HasQuota() || (settings.sessions && net::IsLoopback(address))
             ? Status()
             : InvalidArgument(option, "an address of loopback, with --sessions",
                               "sessions are only for the processes of this machine");
}

}  // namespace

Status CheckSettings(const AgentSettings& s) {
  const bool gossips = !s.gossip.listen.empty();
  if (!s.HasQuota() && !s.sessions && !gossips) {
    return InvalidArgument("region", "--region for quota, --sessions, or --gossip",
                           "--region is required, unless the agent has another part");
  }
  return core::First(
      {Needs(!s.grpc.rules.empty(), "rules", s.HasQuota(), "--region"),
       Needs(!s.pool_regions.empty(), "make-pools", s.HasQuota(), "--region"),
       Needs(!s.socket.empty(), "socket", s.sessions, "--sessions"),
       Needs(s.socket_mode.has_value(), "socket-mode", s.sessions, "--sessions"),
       Needs(s.session_ttl.has_value(), "session-ttl", s.sessions, "--sessions"),
       Needs(s.grace.has_value(), "grace", s.sessions, "--sessions"),
       Needs(s.cache_leaders, "cache-leaders", s.sessions, "--sessions"),
       Needs(!s.gossip.join.empty(), "gossip-join", gossips, "--gossip"),
       Needs(!s.gossip.address.empty(), "gossip-address", gossips, "--gossip"),
       Needs(!s.gossip.key_file.empty(), "gossip-key-file", gossips, "--gossip"),
       Needs(gossips, "gossip", s.sessions || !s.state_directory.empty(), "--state-dir"),
       core::CheckRange(s.session_ttl.value_or(Seconds(1)), Seconds(1), Seconds(180),
                        "session-ttl"),
       core::CheckRange(s.grace.value_or(Duration{}), Duration{}, Seconds(3600), "grace"),
       CheckListener(s, "grpc", s.grpc.listen), CheckListener(s, "resp", s.resp), CheckQuota(s)});
}

AgentParts::AgentParts(const Connection& connection, const AgentSettings& settings,
                       OnFatal on_fatal)
    : connection_(connection),
      settings_(settings),
      on_fatal_(std::move(on_fatal)),
      http_listen_(settings.http.value_or(settings.HasQuota() ? kQuotaHttp : "")) {}

Result<std::unique_ptr<AgentParts>> AgentParts::Start(const Connection& connection,
                                                      const AgentSettings& settings,
                                                      std::optional<envoy::Rules> rules,
                                                      OnFatal on_fatal) {
  std::unique_ptr<AgentParts> parts(new AgentParts(connection, settings, std::move(on_fatal)));
  if (const Status opened = parts->Open(std::move(rules)); !opened.ok()) {
    return opened.error();
  }
  parts->SayReady();
  return parts;
}

Status AgentParts::Open(std::optional<envoy::Rules> rules) {
  const Result<mode_t> mode = ModeOf(settings_.socket_mode);
  Result<client::ClientOptions> service = mode.ok() ? OptionsOf(connection_) : mode.error();
  if (!service.ok()) {
    return service.error();
  }
  service_ = std::move(*service);
  if (Status reserved = net::ReserveDescriptors(kAgentDescriptorReserve); !reserved.ok()) {
    return reserved;
  }
  auto socket = settings_.sessions ? agent_host::OpenSocket(settings_.socket, *mode)
                                   : agent_host::AgentSocket();
  if (!socket.ok()) {
    return socket.error();
  }
  socket_path_ = socket->path;
  Status status = settings_.HasQuota() ? StartQuota(std::move(rules))
                  : settings_.state_directory.empty()
                      ? Status()
                      : files_.CreateDirectory(settings_.state_directory);
  status = status.ok() && settings_.sessions ? StartSessions(std::move(*socket)) : status;
  status = status.ok() && !settings_.gossip.listen.empty() ? StartGossip() : status;
  status = status.ok() ? StartQuotaListeners() : status;
  if (status.ok() && host_ != nullptr) {
    host_->Serve();
  }
  return status;
}

AgentParts::~AgentParts() {
  if (const Status left = quota_ != nullptr ? quota_->End() : Status(); !left.ok()) {
    log::Warning("the leases are not given back, and end by themselves error=\"{}\"",
                 left.error().message);
  }
  std::unique_lock lock(gossiper_mutex_);
  std::unique_ptr<gossiper::Gossiper> gossiper = std::move(gossiper_);
  lock.unlock();
  gossiper.reset();
  resp_.reset();
  grpc_.reset();
  http_.reset();
  host_.reset();
}

bool AgentParts::IsShared(const std::string& address) const {
  return settings_.sessions && !address.empty() && net::IsLoopback(address);
}

std::string AgentParts::FileFor(const char* name) const {
  const std::string& directory = settings_.state_directory;
  return (directory.empty() ? socket_path_ + "." : directory + "/") + name;
}

agent::RespFront::Options AgentParts::RespOptions() const {
  return {.listen = settings_.resp,
          .name_space = service_.namespace_name,
          .pools = {.regions = settings_.pool_regions, .region = settings_.region}};
}

Status AgentParts::StartQuota(std::optional<envoy::Rules> rules) {
  auto quota = agent::Agent::Start(files_, {.service = service_,
                                            .region = settings_.region,
                                            .state_directory = settings_.state_directory,
                                            .name = settings_.name,
                                            .token_source = TokenSourceOf(connection_),
                                            .on_fatal = on_fatal_});
  if (!quota.ok()) {
    return quota.error();
  }
  quota_ = std::move(*quota);
  quota_answers_ = agent::AnswersOf(*quota_);
  pools_of_rules_ = PoolsOf(rules);
  auto methods = MethodsOf(std::move(rules), *quota_);
  if (!methods.ok()) {
    return methods.error();
  }
  quota_methods_ = std::move(*methods);
  return {};
}

Status AgentParts::StartSessions(agent_host::AgentSocket socket) {
  // It checks the endpoints and reads the certificates, in the words that every verb has.
  const Result<client::Connection> checked = client::Connect(service_);
  if (!checked.ok()) {
    return checked.error();
  }
  const client::ClientOptions& service = checked->options;
  if (std::count(service.endpoints.begin(), service.endpoints.end(), "unix:" + socket.path) > 0) {
    return InvalidArgument("endpoints", "nodes of the service",
                           "the agent would ask itself: is HOLDFAST_ENDPOINTS set for it, too?");
  }
  const auto shared = [&](const std::string& address) { return IsShared(address) ? address : ""; };
  agent_host::HostOptions options;
  options.sidecar.endpoints = service.endpoints;
  options.sidecar.owner = "agent@" + DefaultOwner();
  options.sidecar.session_ttl = settings_.session_ttl.value_or(options.sidecar.session_ttl);
  options.sidecar.grace = settings_.grace.value_or(options.sidecar.grace);
  options.sidecar.caches_leaders = settings_.cache_leaders;
  options.sidecar.has_tls = service.tls;
  options.sidecar.has_credential = !service.token.empty() || !service.tls_cert_file.empty();
  options.credential = {service.tls,
                        {service.tls_cert_file, service.tls_key_file, service.tls_ca_file},
                        TokenSourceOf(connection_)};
  options.saved_file = FileFor("sessions");
  options.grpc = shared(ListenOf(settings_.grpc));
  options.http = shared(http_listen_);
  options.resp = shared(settings_.resp);
  options.other_methods = quota_methods_;
  options.other_routes = [this](const http::HttpRequest& request) {
    const std::string_view path = http::PathOf(request.target);
    return path == "/metrics" || path == "/v1/allow" || path == "/v1/check"
               ? std::optional(Answer({request.method, request.target, request.content_type,
                                       request.pool, request.cost, request.body}))
               : std::nullopt;
  };
  options.resp_extras = {DefaultOwner(),
                         quota_ != nullptr ? agent::GuestsOf(*quota_, RespOptions()) : nullptr};
  options.members = [this](v1::ListMembersResponse& response) {
    WithGossiper([&](gossiper::Gossiper& gossiper) { gossiper.List(response); });
  };
  options.hooks = {[this] { WithGossiper(&gossiper::Gossiper::MeasureWays); }, on_fatal_};
  auto host = agent_host::Host::Open(std::move(socket), std::move(options));
  if (!host.ok()) {
    return host.error();
  }
  host_ = std::move(*host);
  return {};
}

Status AgentParts::StartGossip() {
  gossiper::Options options = settings_.gossip;
  options.incarnation_file = FileFor("incarnation");
  options.card.name = settings_.name;
  options.card.region = settings_.region;
  if (host_ != nullptr) {
    options.cluster = [this] { return host_->runner().cluster(); };
    options.on_ways = [this](const gossip::Ways& ways) {
      host_->runner().SetRoutes({ways.good, ways.bad});
    };
  }
  auto started = gossiper::Gossiper::Start(std::move(options));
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

void AgentParts::WithGossiper(const std::function<void(gossiper::Gossiper&)>& use) const {
  const std::lock_guard lock(gossiper_mutex_);
  if (gossiper_ != nullptr) {
    use(*gossiper_);
  }
}

// Those that are not shared: all of an agent without sessions, and what other machines reach.
Status AgentParts::StartQuotaListeners() {
  const auto keep = [](auto started, auto& place) {
    if (started.ok()) {
      place = std::move(*started);
    }
    return started.ok() ? Status() : started.error();
  };
  const auto is_own = [&](const std::string& address) {
    return !address.empty() && !IsShared(address);
  };
  const std::string grpc = ListenOf(settings_.grpc);
  Status status;
  if (is_own(http_listen_) || (quota_ != nullptr && !settings_.sessions)) {
    status = keep(agent::HttpFront::Start(http_listen_, std::bind_front(&AgentParts::Answer, this)),
                  http_);
  }
  if (status.ok() && is_own(grpc)) {
    status = keep(agent::GrpcFront::Start(grpc, quota_methods_), grpc_);
  }
  if (status.ok() && is_own(settings_.resp)) {
    status = keep(agent::RespFront::Start(*quota_, RespOptions()), resp_);
  }
  return status;
}

http::HttpResponse AgentParts::Answer(const agent::Question& question) const {
  if (host_ != nullptr && http::PathOf(question.target) == "/healthz") {
    if (const Status socket = host_->CheckSocket(); !socket.ok()) {
      return http::ProblemResponse(socket.error());
    }
  }
  if (quota_ != nullptr && http::PathOf(question.target) != "/metrics") {
    return quota_answers_(question);
  }
  const auto no_quota = [](const std::string& /*pool*/, MilliTokens /*cost*/) {
    return http::ProblemResponse(
        InvalidArgument("region", "--region", "this agent was started without quota"));
  };
  return agent::AnswerQuestion(question, no_quota, [this] {
    std::string text = quota_ != nullptr ? quota_->Metrics() : "";
    text += host_ != nullptr ? host_->runner().Metrics() : "";
    WithGossiper([&](gossiper::Gossiper& gossiper) { text += gossiper.Metrics(); });
    rpc::MetricFamilies certificates;
    rpc::AddCertificateMetrics(certificates, {{"cert", service_.tls_cert_file}});
    return text + certificates.Text() + net::ConnectionLimiter::Metrics("holdfast_agent_");
  });
}

void AgentParts::SayReady() const {
  const auto address = [&](const auto& own, Protocol protocol) {
    const std::string shared = host_ != nullptr ? host_->address(protocol) : "";
    return own != nullptr ? own->address() : shared.empty() ? "off" : shared;
  };
  if (const std::string grpc = address(grpc_, Protocol::kGrpc); grpc != "off") {
    log::Info("agent answers over gRPC address={} pools_of_rules={}", grpc, pools_of_rules_);
  }
  log::Info("agent is ready http={} resp={}{}{}", address(http_, Protocol::kHttp),
            address(resp_, Protocol::kResp),
            quota_ != nullptr ? " region=" + settings_.region + " agent=" + quota_->id() : "",
            host_ != nullptr ? " socket=" + socket_path_ : "");
}

}  // namespace holdfast::cli
