// Names the destinations, and gives each only its own credentials.
#include "orders/server/destination_config.h"

#include <algorithm>
#include <map>
#include <set>

#include <fmt/core.h>

#include "common/base/id.h"
#include "orders/core/destinations.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kConfiguredMax = 16;
constexpr std::size_t kHashDigitsInName = 6;

// What remains of an address when its password or a token in its query is rotated.
struct StableAddress {
  const char* kind;
  std::string place;
};

StableAddress GetStableAddress(const std::string& address) {
  if (!fetch::LooksLikeUrl(address)) {
    return {"file", address};
  }
  // OpenSink() reports a URL that is malformed.
  const Result<fetch::RequestTarget> target = fetch::ParseTarget(address, "events");
  const std::string place = target.ok() ? target->host + target->path : address;
  return {place.ends_with("/v1/events") ? "mirror" : "webhook", place};
}

bool HasCredentials(const DestinationConfig& destination) {
  const Remote& remote = destination.remote;
  return !(destination.secret_file + remote.token_file + remote.trust.ca +
           remote.trust.certificate + remote.trust.key)
              .empty();
}

// A name never depends on the position in the list, or a reordered list would hand the backlog of
// one destination to another.
std::vector<DestinationConfig> NameAddresses(const Config& config, bool has_url) {
  std::map<std::string, int> of_kind;
  for (const std::string& address : config.event_addresses) {
    ++of_kind[GetStableAddress(address).kind];
  }
  std::vector<DestinationConfig> destinations;
  for (const std::string& address : config.event_addresses) {
    const auto [kind, place] = GetStableAddress(address);
    // Without a URL the file gets the credentials, so that OpenSink() refuses a signing secret.
    DestinationConfig& destination = destinations.emplace_back(
        has_url && !fetch::LooksLikeUrl(address) ? DestinationConfig{.limits = config.events.limits}
                                                 : config.events);
    destination.remote.address = address;
    destination.name = kind;
    if (of_kind[kind] > 1) {
      destination.name += '-' + Fingerprint(place).substr(0, kHashDigitsInName);
    }
  }
  return destinations;
}

Result<std::vector<DestinationConfig>> ReadTables(
    const DeliveryLimits& defaults,
    const std::vector<std::pair<std::string, std::string>>& tables) {
  std::vector<DestinationConfig> destinations;
  for (const auto& [key, text] : tables) {
    const std::size_t begin = std::string_view(kDestinationTables).size();
    const std::size_t end = key.rfind('.');
    const std::string name = end < begin ? "" : key.substr(begin, end - begin);
    if (!IsDestinationName(name)) {
      return InvalidArgument("destination", kDestinationNameForm,
                             fmt::format("{} must be in a table [destination.NAME], and NAME is {}",
                                         key, kDestinationNameForm));
    }
    if (destinations.empty() || destinations.back().name != name) {
      destinations.push_back({.name = name, .key = key.substr(0, end), .limits = defaults});
    }
    DestinationConfig& destination = destinations.back();
    settings::SettingsTable table;
    table.Text((destination.key + ".address").c_str(), destination.remote.address,
               "Webhook URL or file");
    AddDestinationSettings(table, destination.key, destination);
    if (const Status set = table.Set(key, text); !set.ok()) {
      return set.error();
    }
  }
  return destinations;
}

Status CheckList(const std::vector<DestinationConfig>& destinations) {
  if (destinations.size() > kConfiguredMax) {
    return InvalidArgument("events", fmt::format("at most {}", kConfiguredMax),
                           fmt::format("there are {} destinations, but at most {} are allowed",
                                       destinations.size(), kConfiguredMax));
  }
  std::set<std::string> names;
  for (const DestinationConfig& destination : destinations) {
    if (destination.remote.address.empty()) {
      return InvalidArgument(destination.key + ".address", "a URL or a file",
                             fmt::format("[{}] needs an address", destination.key));
    }
    if (!names.insert(destination.name).second) {
      return InvalidArgument("events", "different names",
                             fmt::format("two destinations would be named {}: give one of them "
                                         "another name, in a table [destination.NAME]",
                                         destination.name));
    }
  }
  return {};
}

}  // namespace

void AddDestinationSettings(settings::SettingsTable& table, const std::string& prefix,
                            DestinationConfig& destination) {
  const auto key = [&](const char* name) { return prefix + '.' + name; };
  Remote& remote = destination.remote;
  table
      .Text(key("token_file").c_str(), remote.token_file,
            "File with the bearer token for the webhook")
      .Text(key("secret_file").c_str(), destination.secret_file,
            "File with the whsec_ secrets that sign each request to the webhook, one per line")
      .Time(key("timeout").c_str(), destination.limits.timeout, Millis(1), Seconds(600),
            "Timeout of one request to the webhook (15s)")
      .Count(key("max_concurrency").c_str(), destination.limits.concurrency, 1,
             DeliveryLimits::kConcurrencyMax,
             "Most events in flight at once. Fewer are sent while the receiver is slow (256)")
      .Text(key("ca").c_str(), remote.trust.ca,
            "PEM file with the CA certificates to trust for the webhook")
      .Text(key("cert").c_str(), remote.trust.certificate,
            "PEM file with the client certificate for the webhook")
      .Text(key("key").c_str(), remote.trust.key,
            "PEM file with the private key of the client certificate for the webhook");
}

Result<std::vector<DestinationConfig>> ResolveDestinations(
    const Config& config, const std::vector<std::pair<std::string, std::string>>& tables) {
  const auto urls = std::count_if(config.event_addresses.begin(), config.event_addresses.end(),
                                  fetch::LooksLikeUrl);
  if (HasCredentials(config.events) && (urls > 1 || (urls == 0 && !tables.empty()))) {
    return InvalidArgument(
        "events", "one URL",
        fmt::format(
            "the token, secret and certificates of `events` are for one URL, but it has {}: "
            "put each destination with its own into a table [destination.NAME]",
            urls));
  }
  const Result<std::vector<DestinationConfig>> named = ReadTables(config.events.limits, tables);
  if (!named.ok()) {
    return named.error();
  }
  std::vector<DestinationConfig> destinations = NameAddresses(config, urls > 0);
  destinations.insert(destinations.end(), named->begin(), named->end());
  if (const Status valid = CheckList(destinations); !valid.ok()) {
    return valid.error();
  }
  return destinations;
}

Status CheckNotRenamed(const std::vector<DestinationConfig>& destinations,
                       const std::set<std::string>& registered) {
  std::set<std::string> missing = registered;
  for (const DestinationConfig& destination : destinations) {
    missing.erase(destination.name);
  }
  for (const DestinationConfig& destination : destinations) {
    if (destination.key.starts_with(kDestinationTables) || registered.contains(destination.name)) {
      continue;
    }
    const std::string kind = GetStableAddress(destination.remote.address).kind;
    for (const std::string& old : missing) {
      if (old == kind || old.starts_with(kind + '-')) {
        return InvalidArgument(
            "events", "the names that the store knows",
            fmt::format("the store keeps events for {0}, but `events` now has the new destination "
                        "{1} instead: keep the old name with a table [destination.{0}] in the "
                        "configuration file, or run `holdfast-orders drop-destination {0}`",
                        old, destination.name));
      }
    }
  }
  return {};
}

}  // namespace holdfast::orders
