// Loads the agent's rules, hands their limits and pools to the agent, and watches their files.
#include "agent/daemon/quota_grpc.h"

#include <filesystem>
#include <map>
#include <system_error>
#include <utility>

#include "agent/envoy/should_rate_limit.h"
#include "agent/quota/allow.h"
#include "common/base/escape.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/metrics/metric_families.h"

namespace holdfast::agent_daemon {
namespace {

constexpr const char* kDefaultListen = "127.0.0.1:8081";
constexpr Duration kRulesPollInterval = Seconds(1);

Result<envoy::RuleSettings> DefaultSettingsOf(const GrpcOptions& options) {
  const auto mode = limits::ParseMode(options.mode.value_or("leased"), "rules-mode");
  const auto on_unavailable =
      envoy::ParseOnUnavailable(options.on_unavailable.value_or("error"), "rules-on-unavailable");
  if (!mode.ok() || !on_unavailable.ok()) {
    return mode.ok() ? on_unavailable.error() : mode.error();
  }
  return envoy::RuleSettings{.mode = *mode,
                             .on_unavailable = *on_unavailable,
                             .counts_refused = options.counting == "ratelimit"};
}

// A pipe, such as that of `--rules <(command)`, cannot be read again.
bool CanBeReadAgain(const std::string& path) {
  std::error_code ignored;
  return !std::filesystem::is_other(path, ignored);
}

}  // namespace

void AddGrpcOptions(cli::Verb& verb, GrpcOptions& options) {
  verb.Text("--grpc", options.listen,
            "HOST:PORT of the gRPC listener for local processes and Envoy (off; if --rules has "
            "rules for Envoy, 127.0.0.1:8081)")
      .Path("--rules", options.rules,
            "A configuration file of envoyproxy/ratelimit, a file with named local limits, or a "
            "directory of such files. They are reloaded when they change, and on SIGHUP")
      .Choice("--rules-mode", options.mode, {"leased", "central", "local"},
              "How rules without a mode are enforced: by leased pools that you create, by exact "
              "windows at the service, or by this agent alone (leased)")
      .Choice("--rules-on-unavailable", options.on_unavailable, {"error", "allow", "deny"},
              "What Envoy gets if the service does not decide a central rule in time; after an "
              "error its failure_mode_deny decides (error)")
      .Choice("--rules-counting", options.counting, {"admitted", "ratelimit"},
              "Which hits central and local rules count: those of admitted requests, or all of "
              "them, as envoyproxy/ratelimit does (admitted)")
      .Flag("--check-rules", options.check_rules,
            "Validate the rules, print their limits and the commands that create their pools, and "
            "exit");
}

Result<std::optional<LoadedRules>> LoadRules(const GrpcOptions& options,
                                             const std::string& region) {
  if (options.rules.empty()) {
    const std::string flag = options.check_rules      ? "check-rules"
                             : options.mode           ? "rules-mode"
                             : options.on_unavailable ? "rules-on-unavailable"
                             : options.counting       ? "rules-counting"
                                                      : "";
    if (!flag.empty()) {
      return InvalidArgument(flag, "together with --rules", "--" + flag + " needs --rules");
    }
    return std::optional<LoadedRules>();
  }
  HF_ASSIGN_OR_RETURN(const envoy::RuleSettings defaults, DefaultSettingsOf(options));
  HF_ASSIGN_OR_RETURN(auto files, envoy::ReadRulesFiles(options.rules));
  const envoy::RulesOptions parsing{.defaults = defaults, .has_region = !region.empty()};
  HF_ASSIGN_OR_RETURN(envoy::Rules rules, envoy::ParseRules(files, parsing));
  return std::optional(LoadedRules{parsing, std::move(files),
                                   std::make_shared<const envoy::Rules>(std::move(rules))});
}

std::string GrpcAddressOf(const GrpcOptions& options, const std::optional<LoadedRules>& rules) {
  const bool serves_envoy = rules.has_value() && !rules->rules->domains.empty();
  return options.listen.empty() && serves_envoy ? kDefaultListen : options.listen;
}

QuotaRules::QuotaRules(const GrpcOptions& options, agent::Agent& agent, bool serves_grpc)
    : path_(options.rules),
      serves_grpc_(serves_grpc),
      agent_(agent),
      rules_(std::make_shared<const envoy::Rules>()) {}

std::unique_ptr<QuotaRules> QuotaRules::Start(const GrpcOptions& options,
                                              std::optional<LoadedRules> rules,
                                              agent::Agent& agent) {
  std::unique_ptr<QuotaRules> started(
      new QuotaRules(options, agent, !GrpcAddressOf(options, rules).empty()));
  if (rules.has_value()) {
    const std::lock_guard lock(started->reload_mutex_);
    started->reloader_.emplace(std::move(*rules));
    started->ApplyRules();
    started->watcher_ = std::thread(&QuotaRules::Watch, started.get());
  }
  return started;
}

QuotaRules::~QuotaRules() {
  {
    const std::lock_guard lock(reload_mutex_);
    stopping_ = true;
  }
  stop_requested_.notify_all();
  if (watcher_.joinable()) {
    watcher_.join();
  }
}

agent::GrpcFront::Methods QuotaRules::methods() {
  return {
      {agent::kAllow, agent::Allow(agent_)},
      {envoy::kShouldRateLimit, envoy::ShouldRateLimit([this] { return CurrentRules(); }, agent_)}};
}

std::shared_ptr<const envoy::Rules> QuotaRules::CurrentRules() const {
  const std::lock_guard lock(rules_mutex_);
  return rules_;
}

void QuotaRules::Reload() {
  const std::lock_guard lock(reload_mutex_);
  if (reloader_.has_value() && CanBeReadAgain(path_)) {
    HandleReload(reloader_->Load(envoy::ReadRulesFiles(path_)));
  }
}

void QuotaRules::Watch() {
  std::unique_lock lock(reload_mutex_);
  while (!stop_requested_.wait_for(lock, kRulesPollInterval, [this] { return stopping_; })) {
    if (CanBeReadAgain(path_)) {
      if (const std::optional<Status> outcome = reloader_->Poll(envoy::ReadRulesFiles(path_))) {
        HandleReload(*outcome);
      }
    }
  }
}

void QuotaRules::HandleReload(const Status& status) {
  if (status.ok()) {
    ApplyRules();
    log::Info("rules were reloaded pools_of_rules={} local_limits={}", CountPools(),
              reloader_->rules()->local_limits.size());
    return;
  }
  {
    const std::lock_guard lock(rules_mutex_);
    counts_ = reloader_->counts();
  }
  log::Error("rules were not reloaded, so the previous rules still apply error=\"{}\"",
             EscapeLine(status.error().message));
}

void QuotaRules::ApplyRules() {
  const envoy::Rules& rules = *reloader_->rules();
  for (const std::string& warning : rules.warnings) {
    log::Warning("rules contain a misplaced key warning=\"{}\"", EscapeLine(warning));
  }
  if (!rules.domains.empty() && !serves_grpc_) {
    log::Warning("rules for Envoy have no effect until a restart opens the gRPC listener");
  }
  std::vector<std::string> pools;
  for (const envoy::Rule* const rule : rules.FirstOfEachPool()) {
    if (rule->kind != envoy::Rule::Kind::kOnDemand && rule->pool.IsFixed() &&
        rule->settings.mode != limits::Mode::kLocal) {
      pools.push_back(rule->pool.ToString());
    }
  }
  std::map<std::string, core::LimitSpec> local_limits;
  for (const auto& [name, limit] : rules.local_limits) {
    local_limits.emplace(name, limit.spec);
  }
  agent_.KeepPools(std::move(pools));
  agent_.SetLocalLimits(local_limits);
  const std::lock_guard lock(rules_mutex_);
  rules_ = reloader_->rules();
  counts_ = reloader_->counts();
}

std::size_t QuotaRules::CountPools() const {
  return CurrentRules()->FirstOfEachPool().size();
}

std::string QuotaRules::Metrics() const {
  std::unique_lock lock(rules_mutex_);
  const std::optional<envoy::ReloadCounts> counts = counts_;
  lock.unlock();
  if (!counts.has_value()) {
    return {};
  }
  metrics::MetricFamilies families;
  families.Open("holdfast_agent_rules_reloads_total", metrics::MetricFamilies::Type::Counter,
                "Reloads of the rules since the start, by outcome: ok or failed.");
  families.Add({{"outcome", "ok"}}, static_cast<double>(counts->succeeded));
  families.Add({{"outcome", "failed"}}, static_cast<double>(counts->failed));
  families.Gauge("holdfast_agent_rules_reload_failed",
                 "1 if the last reload of the rules failed, so that older rules still apply.",
                 counts->last_failed ? 1 : 0);
  return families.Text();
}

}  // namespace holdfast::agent_daemon
