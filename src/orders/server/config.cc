#include "orders/server/config.h"

#include <algorithm>
#include <functional>

#include <fmt/format.h>

#include "common/auth/settings_file.h"
#include "common/base/status_macros.h"
#include "common/base/text.h"
#include "common/base/text_file.h"
#include "common/base/token_file.h"
#include "common/base/value_text.h"
#include "orders/api/input.h"
#include "orders/server/destination_config.h"

namespace holdfast::orders {
namespace {

using settings::OutOfRange;
using settings::SettingsTable;

constexpr Duration kShortest = Millis(1);
constexpr Duration kLongest = std::chrono::days(30);
constexpr Duration kLongestRetention = std::chrono::days(3650);

Status ParseTablePrefix(Config& config, const std::string& text) {
  config.tables = text;
  const bool valid =
      !text.empty() && text.size() <= 100 &&
      Lower(text).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_.-") == text.npos;
  return valid ? Status() : OutOfRange();
}

Status ParseShards(Config& config, const std::string& text) {
  std::int64_t& shards = config.service.default_shards;
  shards = static_cast<std::int64_t>(ParseCount(text).value_or(0));
  return shards >= 1 && shards <= kShardsMax ? Status() : OutOfRange();
}

Status ParseQueuedItems(Config& config, const std::string& text) {
  config.service.queued_items.clear();
  for (std::string_view rest = text; !rest.empty();) {
    HF_ASSIGN_OR_RETURN(const std::string item, Unescaped("queue", Trim(CutAt(rest, ','))));
    HF_RETURN_IF_ERROR(CheckName("an item of queue", item));
    config.service.queued_items.push_back(item);
  }
  return {};
}

Status ParseCurrencies(Config& config, const std::string& text) {
  config.service.extra_currencies.clear();
  for (std::string_view rest = text; !rest.empty();) {
    const std::string code = ParseCurrency(CutAt(rest, ','));
    if (code.empty()) {
      return OutOfRange();
    }
    config.service.extra_currencies.push_back(code);
  }
  return {};
}

Status ParseFaultRates(Config& config, const std::string& text) {
  const Result<Faults> faults = ParseFaults(text);
  config.faults = faults.ok() && !text.empty() ? std::optional(*faults) : std::nullopt;
  return faults.ok() ? Status() : faults.error();
}

void AddStoreSettings(SettingsTable& table, Config& config) {
  table
      .Choice("store", config.store, {"embedded", "dynamodb"},
              "Where orders are stored: embedded or dynamodb (embedded)")
      .Text("data_dir", config.data_dir, "Directory of the embedded store")
      .Custom("tables", "1 to 100 letters, digits, _ . or -",
              std::bind_front(ParseTablePrefix, std::ref(config)),
              "Prefix of the table names (holdfast)")
      .Text("endpoint", config.endpoint, "URL of DynamoDB (the endpoint of the AWS region)")
      .Text(
          "region", config.region,
          "AWS region, which is also recorded in events (AWS_REGION, or the region of the profile)")
      .Text("profile", config.profile,
            "Profile in the AWS configuration files (AWS_PROFILE, or the profile named default)")
      .Choice("credentials", config.credentials, {"default", "instance"},
              "Source of AWS credentials. `default` reads the environment, web identity as on EKS, "
              "and the profile. `instance` uses web identity, or else the role of the container or "
              "EC2 instance (default: default)")
      .Time("store_timeout", config.store_timeout, kShortest, kLongest,
            "Timeout of one request to DynamoDB (2s)");
}

void AddListenerSettings(SettingsTable& table, Config& config) {
  table
      .Text("listen", config.listen,
            "HOST:PORT of the HTTP listener (serve: 127.0.0.1:7450, follow: 127.0.0.1:7451)")
      .Text("tls.cert", config.tls.certificate, "PEM file with the certificate of the listener")
      .Text("tls.key", config.tls.key,
            "PEM file with the private key of the listener's certificate")
      .Text("tls.client_ca", config.tls.ca,
            "PEM file with a CA. Every client then needs a certificate that this CA has signed")
      .Boolean("tls.require_identity", config.tls_require_identity,
               "Refuse a client certificate unless an identity has its name. If this is false, or "
               "if there is no identity at all, such a client is a user (true)")
      .Boolean("insecure", config.insecure,
               "Allow a listener that other machines can reach to run without TLS or identities")
      .Choice("log_level", config.log, {"debug", "info", "warning", "error"},
              "Lowest level that is logged: debug, info, warning or error (info)")
      .Boolean("log_requests", config.log_requests,
               "Log each request with its status, duration, caller and idempotency key")
      .Time("retry_timeout", config.service.retry_timeout, kShortest, kLongest,
            "How long requests to the store are retried while a client waits (8s)")
      .Time("check_every", config.check_every, Duration(), kLongest,
            "Interval between checks of stock against ledger. A check reads the stock and the new "
            "ledger entries, and 0 turns the checks off (1h)")
      .Time("retain_operations", config.service.retain_operations, Duration(), kLongestRetention,
            "Age at which a committed operation is reduced to what a retry needs; 0 keeps all (0)")
      .Time("retain_events", config.service.retain_events, Duration(), kLongestRetention,
            "Age at which sent events are removed; 0 keeps all (0)")
      .Time("retain_audit", config.service.retain_audit, Duration(), kLongestRetention,
            "Age at which audit rows are removed; 0 keeps all (0)")
      .Custom("faults", "KIND=PERCENT,...", std::bind_front(ParseFaultRates, std::ref(config)),
              "Inject store faults for testing, for example drop-after=5%,conflict=10%")
      .Custom("queue", "ITEM,...", std::bind_front(ParseQueuedItems, std::ref(config)),
              "Comma-separated items whose transactions are queued and run one at a time");
}

void AddReconcilerSettings(SettingsTable& table, Config& config) {
  Settings& service = config.service;
  table
      .Time("reconcile_after", service.reconcile_after, kShortest, kLongest,
            "Age at which the reconciler resumes a pending operation (10s)")
      .Time("give_up_after", service.give_up_after, kShortest, kLongest,
            "Age at which the reconciler fails a pending operation instead of resuming it (1h)")
      .Time("hold", service.default_hold, kShortest, kLongest,
            "Lifetime of a reservation whose request does not specify one (15m)")
      .Custom("shards", fmt::format("1 .. {}", kShardsMax),
              std::bind_front(ParseShards, std::ref(config)),
              "Number of stock shards of a new item whose first receipt does not specify one (1)");
}

void AddHomeSettings(SettingsTable& table, Config& config) {
  table
      .Time(
          "poll_interval", config.service.poll_interval, kShortest, kLongest,
          "Interval between polls for open operations, expired reservations and unsent events (1s)")
      .Custom("currencies", "codes of three letters, separated by commas",
              std::bind_front(ParseCurrencies, std::ref(config)),
              "Currency codes that new items may have besides those of ISO 4217, such as BTC")
      .Texts("events", config.event_addresses,
             "Webhook URL or file that receives the events. Repeat it for several destinations. "
             "Without any, events stay in the store");
  AddDestinationSettings(table, "events", config.events);
  table
      .Text("holdfast", config.holdfast.address,
            "HOST:PORT,... of a Holdfast service, through which the instances elect one reconciler "
            "and share their item queues")
      .Text("holdfast.namespace", config.holdfast_namespace,
            "Holdfast namespace for the election and the locks (default: default)")
      .Text("holdfast.token_file", config.holdfast.token_file,
            "File with the bearer token for Holdfast")
      .Text("holdfast.ca", config.holdfast.trust.ca,
            "PEM file with the CA certificates to trust for Holdfast. Setting it turns TLS on")
      .Text("holdfast.cert", config.holdfast.trust.certificate,
            "PEM file with the client certificate for Holdfast")
      .Text("holdfast.key", config.holdfast.trust.key,
            "PEM file with the private key of the client certificate for Holdfast");
}

Status CheckCombination(const Config& config) {
  const bool for_aws =
      !config.endpoint.empty() || !config.profile.empty() || !config.credentials.empty();
  if (config.store == "embedded" ? for_aws : !config.data_dir.empty()) {
    return InvalidArgument("store", "one of them",
                           "--data-dir requires --store embedded, and --endpoint, --profile and "
                           "--credentials require --store dynamodb");
  }
  if (config.check_every > Duration() && config.check_every < kShortest) {
    return InvalidArgument("check-every", "0, or 1ms .. 30d",
                           "check-every must be 0 or at least 1ms");
  }
  for (const auto& [name, kept] : {std::pair("retain-operations", config.service.retain_operations),
                                   std::pair("retain-events", config.service.retain_events),
                                   std::pair("retain-audit", config.service.retain_audit)}) {
    if (kept > Duration() && kept < Seconds(1)) {
      return InvalidArgument(name, "0, or 1s .. 3650d",
                             fmt::format("{} must be 0 or at least 1s", name));
    }
  }
  if (config.service.give_up_after <= config.service.reconcile_after) {
    return InvalidArgument("give-up-after", "more than reconcile-after",
                           "give-up-after must be longer than reconcile-after, or the reconciler "
                           "would fail operations without ever resuming them");
  }
  if (config.tls.certificate.empty() != config.tls.key.empty() ||
      (config.tls.key.empty() && !config.tls.ca.empty())) {
    return InvalidArgument("tls", "both or none", "TLS needs both tls.cert and tls.key");
  }
  for (const auth::Identity& identity : config.identities) {
    if (!identity.namespaces.empty() || !identity.allow.empty()) {
      return InvalidArgument("identity", "name, role, token_file, token_sha256",
                             "identity " + Quoted(identity.name) +
                                 " has namespaces or allow, which apply only to locks and would "
                                 "not restrict access to orders");
    }
  }
  return {};
}

}  // namespace

SettingsTable SettingsOf(Config& config, const std::vector<SettingGroup>& groups) {
  SettingsTable table;
  for (const SettingGroup group : groups) {
    switch (group) {
      case SettingGroup::kStore:
        AddStoreSettings(table, config);
        break;
      case SettingGroup::kListener:
        AddListenerSettings(table, config);
        break;
      case SettingGroup::kReconciler:
        AddReconcilerSettings(table, config);
        break;
      case SettingGroup::kHome:
        AddHomeSettings(table, config);
        break;
    }
  }
  return table;
}

Result<Config> LoadConfig(const std::string& file,
                          const std::vector<std::pair<std::string, std::string>>& overrides) {
  Config config;
  const SettingsTable table = SettingsOf(config, {SettingGroup::kStore, SettingGroup::kListener,
                                                  SettingGroup::kReconciler, SettingGroup::kHome});
  std::vector<std::pair<std::string, std::string>> destination_tables;
  const auth::TakeSetting take = [&](const std::string& key, const std::string& text) {
    if (key.starts_with(kDestinationTables)) {
      destination_tables.emplace_back(key, Trim(text));
      return Status();
    }
    return table.Set(key, std::string(Trim(text)));
  };
  const auto read_settings = [&]() -> Status {
    if (!file.empty()) {
      HF_RETURN_IF_ERROR(auth::ReadSettingsFile(file, config.identities, take));
    }
    for (const auto& [key, text] : overrides) {
      HF_RETURN_IF_ERROR(take(key, text));
    }
    return CheckCombination(config);
  };
  if (const Status status = read_settings(); !status.ok()) {
    const Error& error = status.error();
    return error.code == ErrorCode::kIo
               ? InvalidArgument("config", "a file that can be read", error.message)
               : error;
  }
  HF_ASSIGN_OR_RETURN(config.destinations, ResolveDestinations(config, destination_tables));
  for (const DestinationConfig& destination : config.destinations) {
    config.service.destinations.push_back(destination.name);
  }
  return config;
}

Status Remote::Check(const std::string& field) const {
  for (const std::string& path : {trust.ca, trust.certificate, trust.key}) {
    const Result<std::string> pem = path.empty() ? path : ReadTextFile(path);
    if (!pem.ok() || (!path.empty() && pem->find("-----BEGIN ") == std::string::npos)) {
      return InvalidArgument(field, "a readable PEM file",
                             pem.ok() ? path + " is not a PEM file" : pem.error().message);
    }
  }
  HF_RETURN_IF_ERROR(fetch::ParseHost(address, field));
  HF_RETURN_IF_ERROR(Token());
  return {};
}

Result<std::string> Remote::Token() const {
  if (token_file.empty()) {
    return std::string();
  }
  const Result<std::string> text = ReadTextFile(token_file, std::size_t{1} << 20U);
  if (!text.ok()) {
    return InvalidArgument("token-file", "a file that can be read", text.error().message);
  }
  const std::vector<std::string> tokens = TokensOf(*text);
  if (tokens.empty() || !std::all_of(tokens[0].begin(), tokens[0].end(),
                                     [](char c) { return c >= ' ' && c <= '~'; })) {
    return InvalidArgument("token-file", "a line of ASCII",
                           token_file + " does not contain an ASCII token" + kCommentRule);
  }
  return tokens.front();
}

Result<fetch::Request> Remote::RequestTo(const std::string& method, const std::string& url,
                                         std::string json) const {
  const Result<std::string> token = Token();
  if (!token.ok()) {
    return token.error();
  }
  fetch::Request request{.method = method,
                         .url = url,
                         .fields = {"Content-Type: application/json"},
                         .body = std::move(json),
                         .trust = trust};
  if (!token->empty()) {
    request.fields.push_back("Authorization: Bearer " + *token);
  }
  return request;
}

}  // namespace holdfast::orders
