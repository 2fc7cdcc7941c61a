#include "orders/server/config.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "common/auth/settings_file.h"
#include "common/base/text.h"
#include "common/base/text_file.h"
#include "common/base/value_text.h"
#include "orders/api/input.h"

namespace holdfast::orders {
namespace {

using Of = Setting::Of;

Status Wants(const std::string& limit) {
  return InvalidArgument("", limit, "");
}

// These take the way from the configuration to their member.
template <auto... kWay>
Status TakeText(Config& config, const std::string& text) {
  (config.*....*kWay) = text;
  return {};
}

template <auto... kWay>
Status TakeTime(Config& config, const std::string& text) {
  Duration& time = (config.*....*kWay);
  time = ParseDuration(text).value_or(Duration(-1));
  const bool off = time == Duration(0) && &time == &config.check_every;
  return off || (time >= Millis(1) && time <= std::chrono::days(30))
             ? Status()
             : Wants("a time with its unit, from 1ms to 30d");
}

Status TakeWord(std::string& word, const std::string& text,
                std::initializer_list<std::string_view> words) {
  word = Lower(text);
  return std::find(words.begin(), words.end(), word) != words.end()
             ? Status()
             : Wants(fmt::format("{}", fmt::join(words, " or ")));
}

Status TakeStore(Config& config, const std::string& text) {
  return TakeWord(config.store, text, {"embedded", "dynamodb"});
}
Status TakeCredentials(Config& config, const std::string& text) {
  return TakeWord(config.credentials, text, {"default", "instance"});
}
Status TakeLog(Config& config, const std::string& text) {
  return TakeWord(config.log, text, {"debug", "info", "warning", "error"});
}
Status TakeInsecure(Config& config, const std::string& text) {
  config.insecure = text == "true";
  return config.insecure || text == "false" ? Status() : Wants("true or false");
}

Status TakeTables(Config& config, const std::string& text) {
  config.tables = text;
  const bool fits =
      !text.empty() && text.size() <= 100 &&
      Lower(text).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_.-") == text.npos;
  return fits ? Status() : Wants("1 to 100 letters, digits, _ . or -");
}

Status TakeShards(Config& config, const std::string& text) {
  config.shop.shards = static_cast<std::int64_t>(ParseCount(text).value_or(0));
  return config.shop.shards >= 1 && config.shop.shards <= kShardsMax
             ? Status()
             : Wants(fmt::format("1 .. {}", kShardsMax));
}

Status TakeQueue(Config& config, const std::string& text) {
  config.shop.queued_items.clear();
  for (std::string_view rest = text; !rest.empty();) {
    const Result<std::string> item = Unescaped("queue", Trim(CutAt(rest, ',')));
    if (Status named = item.ok() ? CheckName("an item of queue", *item) : item.error();
        !named.ok()) {
      return named;
    }
    config.shop.queued_items.push_back(*item);
  }
  return {};
}

Status TakeFaults(Config& config, const std::string& text) {
  const Result<Faults> faults = ParseFaults(text);
  config.faults = faults.ok() && !text.empty() ? std::optional(*faults) : std::nullopt;
  return faults.ok() ? Status() : faults.error();
}

constexpr auto kSettings = std::to_array<Setting>({
    {"--store", Of::kStore, "embedded or dynamodb (embedded)", TakeStore},
    {"--data-dir", Of::kStore, "Folder of the embedded store", TakeText<&Config::data_dir>},
    {"--tables", Of::kStore, "What the names of the tables begin with (holdfast)", TakeTables},
    {"--endpoint", Of::kStore, "URL of DynamoDB (that of the region)", TakeText<&Config::endpoint>},
    {"--region", Of::kStore, "Of AWS, and in events (AWS_REGION, or the profile's)",
     TakeText<&Config::region>},
    {"--profile", Of::kStore, "Of the AWS tools (AWS_PROFILE, or default)",
     TakeText<&Config::profile>},
    {"--credentials", Of::kStore,
     "default: environment, then profile; instance: those of the container or of EC2",
     TakeCredentials},
    {"--store-timeout", Of::kStore, "Of one request to DynamoDB (2s)",
     TakeTime<&Config::store_timeout>},
    {"--listen", Of::kListener, "HOST:PORT (serve: 127.0.0.1:7450, follow: 127.0.0.1:7451)",
     TakeText<&Config::listen>},
    {"--tls-cert", Of::kListener, "Certificate of the listener (PEM)",
     TakeText<&Config::tls, &tls::TlsFiles::certificate>},
    {"--tls-key", Of::kListener, "Its private key (PEM)",
     TakeText<&Config::tls, &tls::TlsFiles::key>},
    {"--tls-client-ca", Of::kListener, "Callers need a certificate that this one signed (PEM)",
     TakeText<&Config::tls, &tls::TlsFiles::ca>},
    {"--insecure", Of::kListener, "Listen to other machines without TLS or identities",
     TakeInsecure},
    {"--log-level", Of::kListener, "debug, info, warning or error (info)", TakeLog},
    {"--patience", Of::kListener, "How long the store is asked again while a caller waits (8s)",
     TakeTime<&Config::shop, &Settings::patience>},
    {"--check-every", Of::kListener,
     "Compare stock and ledger, which reads both whole; 0: never (1h)",
     TakeTime<&Config::check_every>},
    {"--faults", Of::kListener,
     "Make the store seem to fail, for tests: drop-after=5%,conflict=10%", TakeFaults},
    {"--reconcile-after", Of::kReconciler, "Age at which others go on with an operation (10s)",
     TakeTime<&Config::shop, &Settings::reconcile_after>},
    {"--give-up-after", Of::kReconciler, "Age at which the reconciler fails it as too late (1h)",
     TakeTime<&Config::shop, &Settings::give_up_after>},
    {"--hold", Of::kReconciler, "Of a reservation that names no time (15m)",
     TakeTime<&Config::shop, &Settings::hold>},
    {"--shards", Of::kReconciler, "Of a new item that names no number (1)", TakeShards},
    {"--look-every", Of::kHome, "For open operations, reservations and events (1s)",
     TakeTime<&Config::shop, &Settings::look_every>},
    {"--queue", Of::kListener, "ITEM,...: their transactions go one after the other", TakeQueue},
    {"--events", Of::kHome, "URL of a webhook, or a file; without it events wait in the store",
     TakeText<&Config::events, &Remote::address>},
    {"--events-token-file", Of::kHome, "Bearer token for the webhook",
     TakeText<&Config::events, &Remote::token_file>},
    {"--events-ca", Of::kHome, "Trust these certificates for it (PEM)",
     TakeText<&Config::events, &Remote::trust, &fetch::TlsFiles::ca>},
    {"--events-cert", Of::kHome, "Client certificate for it (PEM)",
     TakeText<&Config::events, &Remote::trust, &fetch::TlsFiles::certificate>},
    {"--events-key", Of::kHome, "Private key of that (PEM)",
     TakeText<&Config::events, &Remote::trust, &fetch::TlsFiles::key>},
    {"--holdfast", Of::kHome,
     "HOST:PORT,... of Holdfast: services elect one reconciler, and share their queues",
     TakeText<&Config::holdfast, &Remote::address>},
    {"--holdfast-namespace", Of::kHome, "Of the election and the locks (default)",
     TakeText<&Config::holdfast_namespace>},
    {"--holdfast-token-file", Of::kHome, "Bearer token for Holdfast",
     TakeText<&Config::holdfast, &Remote::token_file>},
    {"--holdfast-ca", Of::kHome, "Use TLS, and trust these certificates (PEM)",
     TakeText<&Config::holdfast, &Remote::trust, &fetch::TlsFiles::ca>},
    {"--holdfast-cert", Of::kHome, "Client certificate for it (PEM)",
     TakeText<&Config::holdfast, &Remote::trust, &fetch::TlsFiles::certificate>},
    {"--holdfast-key", Of::kHome, "Private key of that (PEM)",
     TakeText<&Config::holdfast, &Remote::trust, &fetch::TlsFiles::key>},
});

Status Assign(Config& config, const std::string& key, const std::string& text) {
  std::string flag = "--" + Lower(key);
  std::replace_if(
      flag.begin(), flag.end(), [](char c) { return c == '_' || c == '.'; }, '-');
  const Setting& nearest = *std::min_element(
      kSettings.begin(), kSettings.end(), [&](const Setting& a, const Setting& b) {
        return EditDistance(flag, a.flag) < EditDistance(flag, b.flag);
      });
  if (nearest.flag != flag) {
    return InvalidArgument(
        key, "an option of `serve --help`",
        fmt::format("there is no option {}; did you mean {}?", key, nearest.flag + 2));
  }
  Status taken = nearest.take(config, std::string(Trim(text)));
  if (!taken.ok() && taken.error().message.empty()) {
    return InvalidArgument(
        key, taken.error().limit,
        fmt::format("{} is {}, and must be {}", key, Quoted(text), taken.error().limit));
  }
  return taken;
}

Status CheckTogether(const Config& config) {
  const bool for_aws =
      !config.endpoint.empty() || !config.profile.empty() || !config.credentials.empty();
  if (config.store == "embedded" ? for_aws : !config.data_dir.empty()) {
    return InvalidArgument("store", "one of them",
                           "--data-dir is for --store embedded; --endpoint, --profile and "
                           "--credentials are for --store dynamodb");
  }
  if (config.shop.give_up_after <= config.shop.reconcile_after) {
    return InvalidArgument("give-up-after", "more than reconcile-after",
                           "operations would be given up before anybody goes on with them");
  }
  if (config.tls.certificate.empty() != config.tls.key.empty() ||
      (config.tls.key.empty() && !config.tls.ca.empty())) {
    return InvalidArgument("tls", "both or none", "TLS needs tls.cert and tls.key");
  }
  for (const auth::Identity& identity : config.identities) {
    if (!identity.namespaces.empty() || !identity.allow.empty()) {
      return InvalidArgument(
          "identity", "name, role, token_file, token_sha256",
          "identity " + Quoted(identity.name) +
              ": namespaces and allow are about locks, and would restrict nothing here");
    }
  }
  return {};
}

}  // namespace

std::span<const Setting> AllSettings() {
  return kSettings;
}

Result<Config> LoadConfig(const std::string& file,
                          const std::map<std::string, std::optional<std::string>>& flags) {
  Config config;
  const auth::TakeSetting take = [&](const std::string& key, const std::string& text) {
    return Assign(config, key, text);
  };
  Status status = file.empty() ? Status() : auth::ReadSettingsFile(file, config.identities, take);
  for (const auto& [flag, text] : flags) {
    status = status.ok() && text.has_value() ? take(flag.substr(2), *text) : status;
  }
  status = status.ok() ? CheckTogether(config) : status;
  if (!status.ok()) {
    const Error& error = status.error();
    return error.code == ErrorCode::kIo
               ? InvalidArgument("config", "a file that can be read", error.message)
               : error;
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
  const Result<std::string> host = fetch::ParseHost(address, field);
  const Result<std::string> token = host.ok() ? Token() : host;
  return token.ok() ? Status() : token.error();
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
    return InvalidArgument("token-file", "a line of ASCII", token_file + " has no token in ASCII");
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
